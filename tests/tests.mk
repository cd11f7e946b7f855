# Tests with real nodes. Included by the Makefile.

# The programs of released versions, in a folder for each commit. The harness names the commits.
SILHOUETTE_RELEASED ?= $(CACHE)/released
export SILHOUETTE_RELEASED
commit-of = $(shell awk -F '"' '/^const $(1): / { print $$2 }' tests/harness/src/binaries.rs)
RELEASED_COMMIT := $(call commit-of,RELEASED)
OLDEST_COMMIT := $(call commit-of,OLDEST)

##@ Tests with real nodes
.PHONY: system test-documentation test-released soak-system system-test-tools released-programs oldest-programs

system: programs system-test-tools ## Test real nodes that are killed, paused, cut off and wiped (TESTS=NAME selects some)
	$(TEST) --test system -- --test-threads $(SYSTEM_TEST_THREADS) $(TESTS)

test-documentation: programs system-test-tools tools ## Run every command of the documentation (needs root on Linux)
	@tests/tools/setup.sh openssl
	$(TEST) --test documentation

test-released: programs $(addprefix $(SILHOUETTE_RELEASED)/$(RELEASED_COMMIT)/,silhouette-server silhouette-graph) ## Test beside the last release (needs the Git history)
	$(TEST) --test released -- --test-threads $(SYSTEM_TEST_THREADS)

# Unoptimised nodes would take hours for the full sizes.
soak-system: programs system-test-tools oldest-programs ## Run the system tests at full size, and test beside the first release
	$(CARGO) build --locked --release --workspace --bins
	SILHOUETTE_SOAK=1 $(TEST) --release --test system -- --show-output --test-threads 1
	$(TEST) --test released -- --ignored --test-threads $(SYSTEM_TEST_THREADS)
	tests/tools/check-released-callers.sh $(RELEASED_COMMIT)
	tests/tools/check-released-callers.sh $(OLDEST_COMMIT)

# Only root runs the tests that need `ip`, `mkfs.ext4` and `strace`.
system-test-tools:
	@tests/tools/setup.sh curl python3 rsync xz $(if $(filter 0,$(shell id -u)),ip mkfs.ext4 strace)

released-programs: $(addprefix $(SILHOUETTE_RELEASED)/$(RELEASED_COMMIT)/,silhouette-server silhouette-graph silhouette-operator)

oldest-programs: $(SILHOUETTE_RELEASED)/$(OLDEST_COMMIT)/silhouette-server

$(SILHOUETTE_RELEASED)/%/silhouette-server: | setup
	tests/tools/build-released.sh $* $(@D) silhouettectl silhouette-server

$(SILHOUETTE_RELEASED)/%/silhouette-graph: | setup
	tests/tools/build-released.sh $* $(@D) silhouette-graph

$(SILHOUETTE_RELEASED)/%/silhouette-operator: | setup
	tests/tools/build-released.sh $* $(@D) silhouette-operator
