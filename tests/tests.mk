# Tests with real nodes. Included by the Makefile.

# The programs of released versions, in a folder for each commit. The harness names the commits.
SILHOUETTE_RELEASED ?= $(CACHE)/released
export SILHOUETTE_RELEASED
commit-of = $(shell awk -F '"' '/^const $(1): / { print $$2 }' tests/harness/src/binaries.rs)
RELEASED_COMMIT := $(call commit-of,RELEASED)
V0_7_COMMIT := $(call commit-of,V0_7)
V0_6_COMMIT := $(call commit-of,V0_6)
V0_5_COMMIT := $(call commit-of,V0_5)
V0_4_COMMIT := $(call commit-of,V0_4)
V0_3_COMMIT := $(call commit-of,V0_3)
V0_2_COMMIT := $(call commit-of,V0_2)
V0_1_COMMIT := $(call commit-of,V0_1)

WITH_PROMTOOL = PATH="$$PATH:$(SILHOUETTE_TOOLS)/platform"

##@ Tests with real nodes
.PHONY: system system-without-year simulated-year test-documentation test-released test-released-python released-callers test-go
.PHONY: test-hosting test-proxies proxy-tools test-second-reader test-scripts short-test-tools system-test-tools
.PHONY: released-programs older-programs

SELECTED_TEST_TOOLS := $(if $(filter short,$(TEST_LENGTH)),short-test-tools,system-test-tools)

system: programs test-runner $(SELECTED_TEST_TOOLS) ## Test real nodes that are killed, paused, cut off, slowed down and wiped (TESTS=NAME selects some)
	$(WITH_PROMTOOL) $(SYSTEM_TEST) $(AS_ORDINARY_USER) --test system -- $(LENGTH_FILTER) $(TESTS)

# CI runs the simulated year in its second tier.
system-without-year: TESTS := --skip long::year::
simulated-year: TESTS := long::year::
system-without-year simulated-year: system

test-documentation: programs test-runner system-test-tools tools ## Run every command of the documentation (needs root on Linux)
	@tools/setup.sh openssl go
	@ln -sf "$$(go env GOROOT)/bin/go" "$(SILHOUETTE_TOOLS)/go"
	$(SYSTEM_TEST) --test documentation

test-released: programs test-runner released-programs tools ## Test beside the last release (needs the Git history)
	$(SYSTEM_TEST) --test released

# The namespace for processes ends all servers together with the tests.
PROXY_TEST = PATH="$(TARGET)/debug:$(SILHOUETTE_TOOLS)/platform:$$PATH" RELEASED_PROGRAMS="$(SILHOUETTE_RELEASED)/$(RELEASED_COMMIT)" \
	unshare --net --pid --kill-child --mount-proc "$(VENV)"/bin/python -m pytest --timeout 300 -p no:cacheprovider tests/proxies

test-proxies: programs released-programs python-package web proxy-tools ## Test readers at a URL, with nginx and a forward proxy (needs root on Linux; TESTS=NAME selects some)
	$(PROXY_TEST) --junit-xml "$(TIMES)/proxies/junit.xml" -k "$(TESTS)"

proxy-tools:
	@tools/setup.sh ip curl npm
	@tests/tools/fetch-platform.sh "$(SILHOUETTE_TOOLS)/platform" proxies
	cd tests/proxies && npm ci --prefer-offline --no-audit --no-fund --loglevel error

test-second-reader: programs released-programs python-environment web ## Test the specification of a verified check with a reader that follows it alone (TESTS=NAME selects some)
	PROGRAMS="$(TARGET)/debug" RELEASED_PROGRAMS="$(SILHOUETTE_RELEASED)/$(RELEASED_COMMIT)" WEB_PACKAGE=web/build/src/index.js \
		"$(VENV)"/bin/python -m pytest --timeout 300 -p no:cacheprovider tests/second_reader \
		--junit-xml "$(TIMES)/second-reader/junit.xml" -k "$(TESTS)"

HOSTING_TEST = kind/engine.sh during "$(VENV)"/bin/python -m pytest --timeout 1800 -p no:cacheprovider

test-hosting: $(if $(ARCHIVE),,programs) python-environment ## Follow "Host a list" under a real systemd (needs root on Debian or Ubuntu; ARCHIVE=FILE takes that of make dist)
	PROGRAMS="$(TARGET)/debug" $(HOSTING_TEST) tests/hosting/test_page.py --junit-xml "$(TIMES)/hosting/junit.xml" -k "$(TESTS)"

test-released-python: programs python-package ## Run the last release's Python tests with today's package
	tests/tools/check-released-python.sh $(RELEASED_COMMIT) "$(VENV)"/bin/python

released-callers: setup ## Check that the last release's Rust programs compile with today's libraries
	tests/tools/check-released-callers.sh $(RELEASED_COMMIT)

test-go: programs ## Generate Go stubs from the proto files, and run a Go worker with a real node
	@tools/setup.sh go protoc
	tests/tools/check-go-worker.sh "$(TARGET)/debug"

test-scripts: python-environment ## Test the Makefile, the soak's runner, the verdict of bench-release, and fetching servers (needs Debian or Ubuntu)
	PYTHONPATH="$(CURDIR)/tests/tools" "$(VENV)"/bin/python -m pytest --timeout 600 -p no:cacheprovider $(PYTHON_TOOLS)
	tests/tools/check-fetch-platform.sh

# Only root runs the tests that need `ip`, `mkfs.ext4` and `strace`. Others are not asked to install a program for one test.
as-root = $(if $(filter 0,$(shell id -u)),$(1))

short-test-tools:
	@tools/setup.sh curl xz $(call as-root,ip mkfs.ext4 strace sccache)

system-test-tools: short-test-tools
	@tools/setup.sh $(call as-root,faketime)
	-@! command -v apt-get >/dev/null || tests/tools/fetch-platform.sh "$(SILHOUETTE_TOOLS)/platform" promtool

programs-of = server-of-$(1) graph-of-$(1)

released-programs: $(call programs-of,$(RELEASED_COMMIT)) operator-of-$(RELEASED_COMMIT)

V0_7_PROGRAMS := $(call programs-of,$(V0_7_COMMIT)) operator-of-$(V0_7_COMMIT)
V0_6_PROGRAMS := $(call programs-of,$(V0_6_COMMIT))
V0_5_PROGRAMS := $(call programs-of,$(V0_5_COMMIT))
V0_4_PROGRAMS := $(call programs-of,$(V0_4_COMMIT))
V0_3_PROGRAMS := $(call programs-of,$(V0_3_COMMIT))
V0_2_PROGRAMS := $(call programs-of,$(V0_2_COMMIT))
V0_1_PROGRAMS := server-of-$(V0_1_COMMIT)

older-programs: $(V0_7_PROGRAMS) $(V0_6_PROGRAMS) $(V0_5_PROGRAMS) $(V0_4_PROGRAMS) $(V0_3_PROGRAMS) $(V0_2_PROGRAMS) $(V0_1_PROGRAMS)

# Builds these programs of a commit, unless the last of them is there.
build-released = [ -x "$(SILHOUETTE_RELEASED)/$*/$(lastword $(1))" ] || \
	tests/tools/build-released.sh $* "$(SILHOUETTE_RELEASED)/$*" $(1)

server-of-%: setup
	@$(call build-released,silhouettectl silhouette-server)

graph-of-%: setup
	@$(call build-released,silhouette-graph)

operator-of-%: setup
	@$(call build-released,silhouette-operator)
