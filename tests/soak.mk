# The parts of the soak. Included by the Makefile.
#
# For each part, tests/tools/soak.py makes soak-build-PART once. Then it makes soak-run-PART, within a time limit and with
# SILHOUETTE_SEED, SILHOUETTE_SOAK and the variables of CI. A recipe must fail if it runs no test, as nextest does.

SOAK_REPEATED := histories durability simulators properties stress
SOAK_ONCE := salts power interleavings year statistics sanitize kernels
SOAK_OPTIONAL := day sizes proxies small-machine released-0.1 released-0.2 released-0.3 released-0.4 released-0.5 released-0.6 released-0.7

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

soak-build-sanitize: setup
	$(SANITIZE) --no-run

soak-run-sanitize:
	tests/tools/require-tests.sh $(SANITIZE)

soak-build-kernels: setup
	$(CARGO) test --locked $(KERNELS_WORKSPACE) --lib --no-run

soak-run-kernels:
	tests/tools/require-tests.sh $(CARGO) test --locked $(KERNELS_WORKSPACE) --lib

soak-build-released-0.1: $(V0_1_PROGRAMS)
soak-build-released-0.2: $(V0_2_PROGRAMS)
soak-build-released-0.3: $(V0_3_PROGRAMS)
soak-build-released-0.4: $(V0_4_PROGRAMS) python-package
soak-build-released-0.5: $(V0_5_PROGRAMS) python-package released-programs web lint-browser
soak-build-released-0.6: $(V0_6_PROGRAMS) python-package released-programs web lint-browser proxy-tools
soak-build-released-0.7: $(V0_7_PROGRAMS) python-package
soak-build-released-0.%: programs kubernetes-programs tools
	$(TEST) --no-run --test released --test kubernetes

# The tests that need an older release are ignored, and have its number in their names.
# With 0.6, the readers behind a proxy run only briefly, since their long run would take a third of the time limit.
soak-run-released-0.%:
	tests/tools/require-tests.sh $(TEST) --no-fail-fast --test released --test kubernetes -- \
		--ignored --test-threads $(KUBERNETES_TEST_THREADS) 0_$*
	tests/tools/check-released-callers.sh $(call commit-of,V0_$*)
	$(if $(filter 1 2 3,$*),,tests/tools/check-released-python.sh $(call commit-of,V0_$*) "$(VENV)"/bin/python)
	$(if $(filter 5,$*),PROGRAMS_0_5="$(SILHOUETTE_RELEASED)/$(V0_5_COMMIT)" $(MAKE) test-browser TESTS=parts)
	$(if $(filter 6,$*),PROGRAMS_0_6="$(SILHOUETTE_RELEASED)/$(V0_6_COMMIT)" $(MAKE) test-browser TESTS=round-trips)
	$(if $(filter 6,$*),$(MAKE) test-second-reader test-proxies RELEASED_COMMIT=$(V0_6_COMMIT) TESTS=released SILHOUETTE_SOAK=)
