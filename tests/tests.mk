# Tests with real nodes. Included by the Makefile.

# The programs of the last release, in a folder for its commit. The harness names the commit.
SILHOUETTE_RELEASED ?= $(CACHE)/released
export SILHOUETTE_RELEASED
RELEASED_COMMIT := $(shell awk -F '"' '/^const RELEASED: / { print $$2 }' tests/harness/src/binaries.rs)
RELEASED_PROGRAMS := $(SILHOUETTE_RELEASED)/$(RELEASED_COMMIT)

WITH_PROMTOOL = PATH="$$PATH:$(SILHOUETTE_TOOLS)/platform"

##@ Tests with real nodes
.PHONY: system system-without-year test-documentation test-released test-scripts
.PHONY: short-test-tools system-test-tools released-programs

SELECTED_TEST_TOOLS := $(if $(filter short,$(TEST_LENGTH)),short-test-tools,system-test-tools)

system: programs test-runner $(SELECTED_TEST_TOOLS) ## Test real nodes that are killed, paused, cut off, slowed down and wiped (TESTS=NAME selects some)
	$(WITH_PROMTOOL) $(SYSTEM_TEST) $(AS_ORDINARY_USER) --test system -- $(LENGTH_FILTER) $(TESTS)

# CI runs the simulated year in its second tier.
system-without-year: TESTS := --skip long::year::
system-without-year: system

test-documentation: programs test-runner system-test-tools grpcurl ## Run every command of the documentation (needs root on Linux)
	@tools/setup.sh openssl go
	@ln -sf "$$(go env GOROOT)/bin/go" "$(SILHOUETTE_TOOLS)/go"
	$(SYSTEM_TEST) --test documentation

test-released: programs test-runner released-programs grpcurl ## Test beside the last release (needs the Git history)
	$(SYSTEM_TEST) --test released

test-scripts: python-environment ## Test the Makefile, the soak's runner, and fetching servers (needs Debian or Ubuntu)
	PYTHONPATH="$(CURDIR)/tests/tools" "$(VENV)"/bin/python -m pytest --timeout 600 -p no:cacheprovider $(PYTHON_TOOLS)
	tests/tools/check-fetch-platform.sh

# Only root runs the tests that need `ip`, `mkfs.ext4` and `strace`. Others are not asked to install a program for one test.
as-root = $(if $(filter 0,$(shell id -u)),$(1))

short-test-tools:
	@tools/setup.sh curl xz $(call as-root,ip mkfs.ext4 strace sccache)

system-test-tools: short-test-tools
	@tools/setup.sh $(call as-root,faketime)
	-@! command -v apt-get >/dev/null || tests/tools/fetch-platform.sh "$(SILHOUETTE_TOOLS)/platform" promtool

# The operator is put there last.
released-programs: setup
	@[ -x "$(RELEASED_PROGRAMS)/silhouette-operator" ] || tests/tools/build-released.sh $(RELEASED_COMMIT) "$(RELEASED_PROGRAMS)" \
		silhouettectl silhouette-server silhouette-graph silhouette-operator
