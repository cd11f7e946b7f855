# Commands to build, run and test. `make` alone lists the common ones.

CARGO := cargo

# The demonstration and the tests use Cargo's ordinary profile and folder, so they share their work with plain `cargo`.
# Any folder may have a space in its path. So recipes quote paths, and no path is a target or goes through a function such
# as `abspath`, which would split it.
TARGET := $(shell CARGO='$(CARGO)' $(if $(CARGO_TARGET_DIR),CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)") tools/target-folder.sh)
TEST := $(CARGO) test --locked --workspace

# What is slow to get and the same for all clones.
CACHE := $(HOME)/.cache/silhouette

# For a user without root, tools/setup.sh unpacks clang into the cache. bindgen loads its library, and asks the program where
# its headers are. Unlike LIBCLANG_PATH, these variables do no harm if the folder is missing, and make Cargo compile nothing again.
export LIBRARY_PATH := $(if $(LIBRARY_PATH),$(LIBRARY_PATH):)$(CACHE)/clang/llvm/lib
export CLANG_PATH ?= $(CACHE)/clang/clang

PROGRAMS := $(shell cat deploy/programs)
# Without the default features, which only add common/features.
BUILD := $(CARGO) build --locked --release $(addprefix --package ,$(PROGRAMS)) --no-default-features --features silhouette-graph/cli
# Where `make build` puts the optimised programs.
BIN := $(if $(CARGO_TARGET_DIR),$(TARGET),$(CACHE)/target)/release

# The version of all crates, the image and the charts.
VERSION := $(shell awk -F '"' '/^version = / { print $$2; exit }' Cargo.toml)

# Benchmarks that link other implementations have their own workspace, so that the product does not depend on those.
KERNELS_WORKSPACE := --manifest-path bench/kernels/Cargo.toml --target-dir "$(TARGET)"

# A virtual environment with the Python package and what checks it.
SILHOUETTE_PYTHON ?= $(CACHE)/python
VENV := $(SILHOUETTE_PYTHON)
# Folders with Python that is not part of the package.
PYTHON_TOOLS := bench/system/src deploy/examples/click-model deploy/examples/shortest-paths tests/tools tools/site
PYTHON_TESTS := tests/documentation tests/hosting tests/proxies tests/second_reader

# How many system tests run at a time. The default is two per core, if there is enough memory.
SYSTEM_TEST_THREADS ?= $(shell tests/tools/test-threads.sh)
# The tests with Kubernetes share one API server.
KUBERNETES_TEST_THREADS ?= 2

# Fault schedules, sweeps and load tests are in modules named `long`. The targets `unit` and `system` run all of their tests,
# unless TEST_LENGTH is `short` or `long`.
LENGTH_FILTER := $(if $(filter short,$(TEST_LENGTH)),--skip long::,$(if $(filter long,$(TEST_LENGTH)),long::))

# The JUnit reports with the time of each test. nextest chooses this folder.
TIMES := $(CURDIR)/target/nextest

GET_NEXTEST := tools/get-programs.sh "$(CACHE)/nextest" cargo-nextest
NEXTEST := "$(CACHE)/nextest/cargo-nextest" nextest run --locked --workspace

# CI sets this variable. Then nextest gives each test a process and a time limit; see .config/nextest.toml.
ifdef SILHOUETTE_TIME_LIMITS
SYSTEM_TEST := $(NEXTEST) --test-threads $(SYSTEM_TEST_THREADS)
# For tests that stay with Cargo, such as those that share a Kubernetes. The limit applies to each test program, which names
# every test that has run for a minute.
TIME_LIMIT := --config 'target."cfg(all())".runner = "timeout --foreground --verbose 30m env RUSTC_BOOTSTRAP=1"'
# With that variable, a test program can print each test's time.
REPORT_TIME := -Z unstable-options --report-time
# Each of these profiles has its own report of the tests' times.
unit system test-released test-documentation: export NEXTEST_PROFILE = $@
# Root runs the short system tests as another user, so that CI notices if one needs root without saying so.
AS_ORDINARY_USER := $(if $(filter 0,$(shell id -u)),--config 'target."cfg(all())".runner = "tests/tools/as-ordinary-user.sh"')
else
SYSTEM_TEST := RUST_TEST_THREADS=$(SYSTEM_TEST_THREADS) $(TEST)
endif

# $(call make-parts,PREFIX,CHOSEN,KNOWN) makes the target of each chosen part in turn, even if some fail. It refuses an unknown
# part before anything is built.
make-parts = $(foreach part,$(filter-out $(3),$(2)),$(error there is no part '$(part)'; choose from: $(3))) \
	$(MAKE) --no-print-directory --keep-going --jobs 1 $(addprefix $(1),$(2))

.DEFAULT_GOAL := help

.PHONY: help help-all

# The commands that most people need.
COMMON := demo demo-browser programs install test test-long check lint ci bench kind-demo site clean

help:
	@$(MAKE) --no-print-directory help-all | awk '$$1 == "make" && index(" $(COMMON) ", " " $$2 " ")'
	@printf '\n  make %-19s %s\n' help-all 'List all commands'

help-all:
	@awk -F ':.*## ' '/^##@/ { print "\n" substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  make %-19s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Build and run
.PHONY: demo build install programs setup clean

# `make debug-image` names these packages too, so that it reuses their build.
BUILD_DEMO := $(CARGO) build --locked --package silhouette-demo --package silhouette-server --package silhouettectl

demo: setup ## Run rounds on three real nodes (GRAPH=FILE takes an edge list)
	$(BUILD_DEMO)
	"$(TARGET)/debug/silhouette-demo" $(if $(GRAPH),--graph "$(GRAPH)")

build: setup ## Build the optimised binaries, into ~/.cache/silhouette/target/release
	$(BUILD)
ifneq ($(BIN),$(TARGET)/release)
	mkdir -p "$(BIN)"
	install $(addprefix "$(TARGET)"/release/,$(PROGRAMS)) "$(BIN)"
endif

PREFIX ?= $(HOME)/.local

install: build ## Put the optimised binaries and their man pages into ~/.local (or into PREFIX=FOLDER)
	mkdir -p "$(PREFIX)/bin"
	install $(addprefix "$(BIN)"/,$(PROGRAMS)) "$(PREFIX)/bin"
	"$(BIN)/silhouettectl" man --dir "$(PREFIX)/share/man/man1"

BUILD_PROGRAMS := $(CARGO) build --locked --workspace --bins --examples

programs: setup ## Build the binaries quickly, with little optimisation, into target/debug
	$(BUILD_PROGRAMS)

setup: ## Look for compilers, and install or name the missing ones
	@tools/setup.sh cc c++ libclang
	@command -v $(CARGO) >/dev/null || { \
		echo "setup: cargo is missing; install Rust 1.100 or newer, see https://rustup.rs" >&2; exit 1; }

clean: ## Delete the target directory
	$(CARGO) clean

##@ Test
.PHONY: test test-long check stress stress-tools ci ci-full ci-extras ci-kind slowest-tests
.PHONY: test-programs test-tools test-runner unit doctests python python-package python-interpreter python-environment
.PHONY: lint audit linters hakari

# Cargo keeps all cores busy only if it compiles many programs at once.
BUILD_TESTS := $(BUILD_PROGRAMS) --tests

# Many systems keep /tmp in memory, where the nodes' files would fill it.
test test-long: export TMPDIR ?= /var/tmp

# The tools come first, so that a missing one is reported before the long build.
test: setup short-test-tools python-environment ## Run the unit, system and Python tests, except for the long ones
	$(BUILD_TESTS)
	@$(MAKE) --no-print-directory python-package
	@TEST_LENGTH=short tests/tools/count-skipped.sh tests/tools/side-by-side.sh system unit python
	@echo "Left out: the fault schedules, sweeps and load tests, which make test-long runs"

test-long: setup system-test-tools ## Run the fault schedules, sweeps and load tests, which make test leaves out
	$(BUILD_TESTS)
	@TEST_LENGTH=long tests/tools/count-skipped.sh tests/tools/side-by-side.sh system unit

check: setup ## Format-check, lint and test one crate (CRATE=lists names its folder; TESTS=NAME selects tests)
	@[ -f "$(CRATE)/Cargo.toml" ] || { echo "check: name a crate's folder, as in: make check CRATE=lists" >&2; exit 2; }
	cd "$(CRATE)" && $(CARGO) fmt --check
	$(CARGO) clippy --locked --manifest-path "$(CRATE)/Cargo.toml" --all-targets -- -D warnings
	$(CARGO) test --locked --manifest-path "$(CRATE)/Cargo.toml" --no-fail-fast -- --quiet $(TESTS)

# How often `make stress` runs each test.
REPEAT := 3
STALL_SYNCS := $(TARGET)/stall-syncs.so
STRESS := SILHOUETTE_STALL_SYNCS="$(STALL_SYNCS)" $(NEXTEST) --test-threads 4 \
	--config 'target."cfg(all())".runner = "tests/tools/stressed.sh"'

stress: export TMPDIR ?= /var/tmp
stress: stress-tools ## Repeat short tests on one core, with syncs that stall (TESTS=NAME selects some; REPEAT=3; needs Linux)
	@for name in $(TESTS); do $(TEST) --quiet --tests -- --list --skip long:: "$$name" | grep ': test$$' >/dev/null || { \
		echo "stress: no short test has $$name in its name" >&2; exit 2; }; done
	$(STRESS) --stress-count $(REPEAT) --status-level pass -- --skip long:: $(TESTS)

stress-tools: programs short-test-tools
	@[ "$$(uname)" = Linux ] || { echo "stress: this needs Linux" >&2; exit 2; }
	@$(GET_NEXTEST)
	cc -shared -fPIC -o "$(STALL_SYNCS)" tests/tools/stall_syncs.c

LANES := SILHOUETTE_TIME_LIMITS=1 tests/tools/count-skipped.sh .ci/lanes.sh

ci: ## Run what every change must pass, and print the time of each part and of the slowest tests
	@$(LANES) first-tier

ci-full: ## Run ci, and then the second tier: ci-extras and ci-kind
	@$(LANES) first-tier extras kind

ci-extras: ## Run the second tier without kind: other targets and languages, browsers, proxies and hosting (PARTS="go browser" selects some)
	@$(if $(PARTS),$(call make-parts,extra-,$(PARTS),$(EXTRAS)),$(LANES) extras)

ci-kind: ## Start kind, and run test-kind and test-image
	@$(LANES) kind

slowest-tests:
	@python3 tests/tools/slowest_tests.py "$(TIMES)"

# The second call adds the test programs with `test = false`.
test-programs: setup
	$(BUILD_TESTS)
	$(TEST) --no-run --test documentation --test released --test kubernetes --test charts

# `make ci` gets these first, so that its lanes do not fetch or build them at the same time.
test-tools: setup test-runner system-test-tools python-environment platform-servers tools

test-runner:
ifdef SILHOUETTE_TIME_LIMITS
	@$(GET_NEXTEST)
endif

# The system tests have a target of their own, which limits their threads.
unit: setup test-runner $(if $(filter long,$(TEST_LENGTH)),,doctests) ## Run unit, property and documentation tests
ifdef SILHOUETTE_TIME_LIMITS
	$(NEXTEST) --filterset 'not binary_id(silhouette-tests::system)' -- $(LENGTH_FILTER)
else
	$(TEST) --exclude silhouette-tests --tests --no-fail-fast -- $(LENGTH_FILTER)
	$(CARGO) test --locked --package silhouette-tests --lib -- $(LENGTH_FILTER)
endif

doctests: setup
	$(TEST) $(TIME_LIMIT) --exclude silhouette-tests --doc --no-fail-fast

PYTEST := cd python && CARGO_TARGET_DIR="$(TARGET)" "$(VENV)"/bin/python -m pytest

python: programs python-package ## Build and test the Python package
	$(PYTEST) --junit-xml "$(TIMES)/python/junit.xml"

# maturin configures pyo3 differently from plain Cargo, and each would replace the other's build. With a setting of its own,
# Cargo keeps both.
OWN_PYO3 := profile.dev.package.pyo3-ffi.opt-level=1

# Without isolation, as a build in a new environment each time would compile more than the package's own code.
python-package: setup python-environment
	PATH="$(VENV)/bin:$$PATH" CARGO_TARGET_DIR="$(TARGET)" \
		MATURIN_PEP517_ARGS="--profile dev --features workspace-features --config $(OWN_PYO3)" \
		"$(VENV)"/bin/pip install --quiet --no-index --force-reinstall --no-deps --no-build-isolation ./python

python-interpreter:
	@tools/setup.sh python3
	@python3 -c 'import sys; sys.exit(sys.version_info < (3, 15))' || { \
		echo "setup: python3 is too old; install version 3.15 or newer, see https://www.python.org" >&2; exit 1; }

python-environment: python-interpreter
	@[ -x "$(VENV)"/bin/pip ] || python3 -m venv "$(VENV)"
	"$(VENV)"/bin/pip install --quiet --disable-pip-version-check --requirement python/tests/requirements.txt

LINTERS := $(CACHE)/linters/bin
SCRIPTS = $(shell grep -rlE '^(\#!.*sh$$|\# shellcheck shell=)' .cargo .ci bench/profile.sh deploy kind operator/kubectl-silhouette tests/hosting tests/tools tools)

# Clippy's --all-targets leaves out the tests that plain `cargo test` does not run, hence the second call.
lint: setup python-environment linters ## Check format, lints, types, scripts, workflows and dependencies
	$(CARGO) fmt --all --check
	$(CARGO) fmt --manifest-path bench/kernels/Cargo.toml --check
	cd python && "$(VENV)"/bin/ruff format --check && "$(VENV)"/bin/ruff check && "$(VENV)"/bin/mypy
	"$(VENV)"/bin/ruff format --check $(PYTHON_TOOLS) $(PYTHON_TESTS) && "$(VENV)"/bin/ruff check $(PYTHON_TOOLS) $(PYTHON_TESTS)
	MYPYPATH=python/src "$(VENV)"/bin/mypy --strict --exclude /test_ $(PYTHON_TOOLS) tests/second_reader/reader
	"$(LINTERS)"/shellcheck --external-sources --source-path=SCRIPTDIR:kind:tools $(SCRIPTS)
	@tools/setup.sh go
	! "$$(go env GOROOT)/bin/gofmt" -d tools/programs deploy/examples 2>&1 | grep .
	"$(LINTERS)"/actionlint -shellcheck "$(LINTERS)"/shellcheck .github/workflows/*
	"$(LINTERS)"/cargo-deny --locked check --hide-inclusion-graph --allow duplicate bans licenses sources
	$(CARGO) clippy --locked --workspace --all-targets -- -D warnings
	$(CARGO) clippy --locked --workspace --test '*' -- -D warnings

audit: linters ## Look up the dependencies in the RustSec advisory database (needs the network)
	"$(LINTERS)"/cargo-deny --locked check advisories

linters:
	@tools/get-programs.sh "$(LINTERS)" cargo-deny actionlint shellcheck

hakari:
	@tools/get-programs.sh "$(LINTERS)" cargo-hakari

include tests/tests.mk
include tests/extras.mk
include web/web.mk
include kind/kind.mk
include deploy/deploy.mk

##@ Long tests
.PHONY: soak soak-arm mutants

MATHEMATICS := --package silhouette-okvs --package silhouette-pir

include tests/soak.mk

soak: ## Run long tests with new seeds (PARTS="histories durability" MINUTES=10; SEED=N repeats a run)
	@tools/setup.sh python3
	@exec python3 tests/tools/soak.py --folder "$(TARGET)/soak" --minutes="$(or $(MINUTES),10)" $(if $(SEED),--seed="$(SEED)") \
		--repeated "$(SOAK_REPEATED)" --once "$(SOAK_ONCE)" --optional "$(SOAK_OPTIONAL)" -- $(PARTS)

soak-arm: setup ## Build all programs for ARM, and run all tests of okvs and pir under qemu (needs Rust's own target for ARM Linux)
	tests/tools/on-arm.sh build --workspace
	tests/tools/on-arm.sh test $(MATHEMATICS) --tests

# The code that correctness, privacy and durability depend on. Each change is compiled and tested by its crate's tests.
MUTANTS ?= --file 'okvs/src/**' --file 'pir/src/**' --file 'server/state/src/**' \
	--test-package silhouette-okvs,silhouette-pir,silhouette-state,silhouette-server

mutants: setup ## List code changes that no test catches (MUTANTS="--file okvs/src/probe.rs")
	@command -v cargo-mutants >/dev/null || $(CARGO) install --locked cargo-mutants
	CARGO_TARGET_DIR="$(TARGET)/mutants" $(CARGO) mutants --output "$(TARGET)" $(MUTANTS)

##@ Benchmarks
.PHONY: bench

include bench/bench.mk

bench: ## Run the benchmarks, write bench/report.json in the target directory, and fail if a guard is missed (PARTS="okvs pir" selects some)
	@$(call make-parts,bench-run-,$(or $(PARTS),$(BENCH_DEFAULT)),$(BENCH_DEFAULT) $(BENCH_OPTIONAL))

##@ Generated files
.PHONY: site site-environment docs docs-performance features

SITE := $(TARGET)/site
SITE_VENV := $(CACHE)/site

site: site-environment ## Build the manual as a website with search, into target/site
	"$(SITE_VENV)"/bin/python tools/site/build_site.py $(VERSION) "$(SITE)"
	"$(SITE_VENV)"/bin/python tools/site/check_site.py "$(SITE)"
	@echo "site: open $(SITE)/index.html"

site-environment: python-interpreter
	@[ -x "$(SITE_VENV)"/bin/pip ] || python3 -m venv "$(SITE_VENV)"
	"$(SITE_VENV)"/bin/pip install --quiet --disable-pip-version-check --requirement tools/site/requirements.txt

docs: setup ## Write the pages that are generated from the code
	SILHOUETTE_WRITE_DOCS=1 $(TEST) --lib --bins generated_page

docs-performance: setup ## Update the performance pages and the figures of the README from the report
	$(KERNELS) page .

features: hakari ## Write common/features/Cargo.toml, after a change of dependencies
	PATH="$(LINTERS):$$PATH" $(CARGO) hakari generate
