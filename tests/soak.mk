# The parts of the soak. Included by the Makefile.
#
# For each part, tests/tools/soak.py makes soak-build-PART once. Then it makes soak-run-PART, within a time limit and with
# SILHOUETTE_SEED, SILHOUETTE_SOAK and the variables of CI. A recipe must fail if it runs no test, as nextest does.
#
# A part fails if it hangs, skips a test or runs none. The summary then shows a command with SEED=N that repeats the failure. A
# seed fixes the faults and the inputs, but not the timing of real nodes. The next soak begins with the seeds that failed, and
# skips the parts that have passed with the same files.

# These keep starting new seeds for MINUTES each.
SOAK_REPEATED := histories durability simulators properties stress
SOAK_ONCE := salts power interleavings year statistics sanitize kernels
# These run only if PARTS names them, or is `all`.
SOAK_OPTIONAL := day sizes proxies small-machine

$(addprefix soak-build-,histories durability salts power interleavings year day sizes): programs test-runner system-test-tools
	$(TEST) --no-run --test system

soak-run-histories:
	SILHOUETTE_SCHEDULES=6 $(SYSTEM_TEST) --test system every_history_of_calls

soak-run-durability:
	$(SYSTEM_TEST) --test system acknowledged_pairs_survive

# The short system tests that publish hashed lists draw their salts from the seed.
soak-run-salts:
	$(SYSTEM_TEST) --test system -- --skip long::

soak-run-power:
	$(SYSTEM_TEST) --profile long --test system power_cuts_lose_nothing::

soak-run-interleavings:
	$(SYSTEM_TEST) --profile long --test system long::interleavings::

soak-run-year:
	$(WITH_PROMTOOL) $(SYSTEM_TEST) --profile long --test system long::year::

# Unoptimised nodes would take hours for the full sizes.
soak-build-day soak-build-sizes: build

soak-run-day:
	$(NEXTEST) --profile long --run-ignored only --test state long::day_of_steps::
	SILHOUETTE_BINARIES="$(BIN)" $(NEXTEST) --profile long --no-capture --run-ignored only --test system long::busy_day::

soak-run-sizes:
	SILHOUETTE_BINARIES="$(BIN)" $(NEXTEST) --profile long --test-threads 1 --test system \
		costs_grow_linearly:: fairness:: many_clients_at_once::

soak-build-proxies: programs released-programs python-package web proxy-tools

soak-run-proxies:
	$(PROXY_TEST) -rP --show-capture stdout -k readers_behind_a_proxy

soak-build-small-machine: build python-environment

soak-run-small-machine:
	PROGRAMS="$(BIN)" $(HOSTING_TEST) -rP tests/hosting/test_memory.py

soak-build-simulators: setup test-runner
	$(TEST) --no-run --test simulator --test state

soak-run-simulators:
	$(NEXTEST) --test simulator --filterset 'not test(mutations::)'
	SILHOUETTE_SCHEDULES=100 $(NEXTEST) --test state determinism::

soak-build-properties: programs python-package
soak-build-properties soak-build-statistics: setup test-runner
	$(TEST) --no-run

soak-run-properties:
	$(NEXTEST) --filterset 'not package(silhouette-tests)' $$(tests/tools/list-properties.sh)
	$(NEXTEST) --filterset 'package(silhouette-lists)'
	$(PYTEST) tests/test_urls.py

soak-build-stress: stress-tools
	$(TEST) --no-run

# All short tests would exceed the time limit, so the seed chooses a sixteenth of them.
soak-run-stress:
	$(STRESS) --partition hash:$$((SILHOUETTE_SEED % 16 + 1))/16 -- --skip long::

soak-run-statistics:
	$(NEXTEST) --profile long --run-ignored only --filterset 'kind(test) and (package(silhouette-okvs) or package(silhouette-pir))'

# Miri runs neither on a released compiler nor vector instructions. Instead, an address sanitizer and the standard
# library's own checks cover the modules with `unsafe` code.
SANITIZE = env RUSTC_BOOTSTRAP=1 RUSTFLAGS="-Z sanitizer=address" ASAN_OPTIONS=detect_leaks=0 CARGO_TARGET_DIR="$(TARGET)/sanitize" \
	$(CARGO) test --locked --target $(shell rustc --print host-tuple) $(MATHEMATICS) --lib

soak-build-sanitize: setup
	$(SANITIZE) --no-run

soak-run-sanitize:
	tests/tools/require-tests.sh $(SANITIZE)

soak-build-kernels: setup
	$(CARGO) test --locked $(KERNELS_WORKSPACE) --lib --no-run

soak-run-kernels:
	tests/tools/require-tests.sh $(CARGO) test --locked $(KERNELS_WORKSPACE) --lib
