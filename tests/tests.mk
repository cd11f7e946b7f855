# Tests with real nodes. Included by the Makefile.

# The programs of released versions, in a folder for each commit. The harness names the commits.
SILHOUETTE_RELEASED ?= $(CACHE)/released
export SILHOUETTE_RELEASED
commit-of = $(shell awk -F '"' '/^const $(1): / { print $$2 }' tests/harness/src/binaries.rs)
RELEASED_COMMIT := $(call commit-of,RELEASED)
V0_4_COMMIT := $(call commit-of,V0_4)
V0_3_COMMIT := $(call commit-of,V0_3)
V0_2_COMMIT := $(call commit-of,V0_2)
V0_1_COMMIT := $(call commit-of,V0_1)

##@ Tests with real nodes
.PHONY: system test-documentation test-released released-callers soak-system soak-released
.PHONY: test-scripts system-test-tools released-programs older-programs

system: programs test-runner system-test-tools ## Test real nodes that are killed, paused, cut off, slowed down and wiped (TESTS=NAME selects some)
	$(SYSTEM_TEST) --test system -- $(TESTS)

test-documentation: programs test-runner system-test-tools tools ## Run every command of the documentation (needs root on Linux)
	@tools/setup.sh openssl
	$(SYSTEM_TEST) --test documentation

test-released: programs test-runner released-programs released-callers python-package ## Test beside the last release (needs the Git history)
	$(SYSTEM_TEST) --test released
	tests/tools/check-released-python.sh $(RELEASED_COMMIT) $(VENV)/bin/python

released-callers: setup
	tests/tools/check-released-callers.sh $(RELEASED_COMMIT)

test-scripts: ## Test fetching the servers of other projects from Debian's packages (needs Debian or Ubuntu)
	tests/tools/check-fetch-platform.sh

# Unoptimised nodes would take hours for the full sizes.
soak-system: programs system-test-tools soak-released ## Run the system tests at full size, and the next target
	$(CARGO) build --locked --release --workspace --bins
	SILHOUETTE_SOAK=1 $(TEST) --release --test system -- --show-output --test-threads 1

soak-released: programs older-programs kubernetes-programs ## Test beside the releases 0.1 to 0.4 (needs the Git history)
	$(TEST) --test released --test kubernetes -- --ignored --test-threads $(SYSTEM_TEST_THREADS)
	tests/tools/check-released-callers.sh $(V0_4_COMMIT)
	tests/tools/check-released-callers.sh $(V0_3_COMMIT)
	tests/tools/check-released-callers.sh $(V0_2_COMMIT)
	tests/tools/check-released-callers.sh $(V0_1_COMMIT)

# Only root runs the tests that need `ip`, `mkfs.ext4` and `strace`. Others are not asked to install sccache for one test.
system-test-tools:
	@tools/setup.sh curl xz $(if $(filter 0,$(shell id -u)),ip mkfs.ext4 strace sccache)

programs-of = $(addprefix $(SILHOUETTE_RELEASED)/$(1)/,silhouette-server silhouette-graph silhouette-operator)

released-programs: $(call programs-of,$(RELEASED_COMMIT))

older-programs: $(call programs-of,$(V0_4_COMMIT)) $(call programs-of,$(V0_3_COMMIT)) $(call programs-of,$(V0_2_COMMIT)) \
	$(SILHOUETTE_RELEASED)/$(V0_1_COMMIT)/silhouette-server

$(SILHOUETTE_RELEASED)/%/silhouette-server: | setup
	tests/tools/build-released.sh $* $(@D) silhouettectl silhouette-server

$(SILHOUETTE_RELEASED)/%/silhouette-graph: | setup
	tests/tools/build-released.sh $* $(@D) silhouette-graph

$(SILHOUETTE_RELEASED)/%/silhouette-operator: | setup
	tests/tools/build-released.sh $* $(@D) silhouette-operator
