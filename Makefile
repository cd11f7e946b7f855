# Commands to build, run and test. `make` alone lists them.

# Outside of the checkout, so that every clone on a machine shares the compiled dependencies: RocksDB takes minutes.
CARGO_TARGET_DIR ?= $(HOME)/.cache/silhouette/target
export CARGO_TARGET_DIR

# One profile for everything, so that dependencies compile once.
CARGO := cargo
PROFILE := --release
BIN := $(CARGO_TARGET_DIR)/release

# Benchmarks that link other implementations have their own workspace, so that the product does not depend on those.
KERNELS_WORKSPACE := --manifest-path bench/kernels/Cargo.toml

# The version of all crates, the image and the charts.
VERSION := $(shell awk -F '"' '/^version = / { print $$2; exit }' Cargo.toml)

# What a bare Debian lacks: RocksDB's compiler, bindgen's library, a linker, the protocol compiler, network namespaces and curl for tests.
PACKAGES := clang-19 libclang-19-dev gcc libc6-dev protobuf-compiler cmake iproute2 ca-certificates curl

# Programs that the documentation's examples use and Debian does not have; outside of the checkout, too.
SILHOUETTE_TOOLS ?= $(HOME)/.cache/silhouette/tools
export SILHOUETTE_TOOLS

# API server, etcd and controller manager, which tests of the operator use; in folders by version.
include kind/versions.env
SILHOUETTE_KUBERNETES ?= $(HOME)/.cache/silhouette/kubernetes
export SILHOUETTE_KUBERNETES

# The engine, caches and kubeconfig of a kind cluster.
SILHOUETTE_KIND ?= $(HOME)/.cache/silhouette/kind
export SILHOUETTE_KIND

# Programs of the released version, which tests run beside today's; in folders by commit.
SILHOUETTE_RELEASED ?= $(HOME)/.cache/silhouette/released
export SILHOUETTE_RELEASED
RELEASED := $(SILHOUETTE_RELEASED)/$(shell awk -F '"' '/^const RELEASED: / { print $$2 }' tests/src/harness/binaries.rs)

# A virtual environment with the Python package and what checks it.
SILHOUETTE_PYTHON ?= $(HOME)/.cache/silhouette/python

# System tests start three or more servers each; more than two tests at a time starve a small machine.
SYSTEM_TEST_THREADS ?= 2

# The default tests on kind mostly wait for pods, each in its own namespace. The long ones, which TESTS can select, also stop
# the operator or a machine, so they run one at a time.
KIND_TEST_THREADS ?= $(if $(TESTS),1,2)

.DEFAULT_GOAL := help

.PHONY: help
help:
	@awk -F ':.*## ' '/^##@/ { print "\n" substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  make %-19s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Build and run
.PHONY: demo build image man clean

# `demo` and `build` also build the smallest test. Otherwise Cargo would give some dependencies fewer features than in tests, and
# half of them would compile twice.
demo: setup ## Run rounds on three real nodes (GRAPH=FILE takes an edge list)
	$(CARGO) build $(PROFILE) --locked --workspace --test sizes_tell_nothing \
		$(addprefix --bin ,silhouette-demo silhouette-server silhouettectl silhouette-graph)
	$(BIN)/silhouette-demo $(if $(GRAPH),--graph $(GRAPH))

build: setup ## Build all programs
	$(CARGO) build $(PROFILE) --locked --workspace --bins --examples --test sizes_tell_nothing

image: build ## Build and check the container image, with its bill of materials
	image/build.sh
	image/check.sh

man: build ## Write the manual pages of silhouettectl to man/ in the target directory
	$(BIN)/silhouettectl man --dir $(CARGO_TARGET_DIR)/man

clean: ## Delete the target directory
	$(CARGO) clean

##@ Test
.PHONY: test lint unit system python test-kubernetes test-documentation test-charts kind-image test-kind test-image

test: lint unit system python ## Run the next four, which do not need Go

lint: setup ## Check format and lints, and the dependencies where cargo-deny is installed
	$(CARGO) fmt --all --check
	$(CARGO) clippy $(PROFILE) --locked --workspace --all-targets -- -D warnings
	$(CARGO) fmt $(KERNELS_WORKSPACE) --check
	$(CARGO) clippy $(PROFILE) --locked $(KERNELS_WORKSPACE) --all-targets -- -D warnings
	@if command -v cargo-deny >/dev/null; then cargo deny --offline check bans licenses sources; \
	else echo "lint: cargo-deny is not installed; dependencies were not checked"; fi

# Every command selects the whole workspace: a part of it would have other features, and compile most of it again. So the
# tests of the crates are named, instead of leaving out tests/.
CRATE_TESTS := $(filter-out tests/%,$(wildcard */tests/*.rs) $(patsubst %/main.rs,%.rs,$(wildcard */tests/*/main.rs)))
CRATE_TESTS := $(addprefix --test ,$(sort $(notdir $(basename $(CRATE_TESTS)))))
UNIT_TESTS := RUSTC_WRAPPER="$(CURDIR)/.cargo/rustc-unit-tests" $(CARGO) test $(PROFILE) --locked --workspace --lib --bins

unit: setup ## Run unit, property and documentation tests
	$(UNIT_TESTS)
	$(CARGO) test $(PROFILE) --locked --workspace $(CRATE_TESTS)
	$(CARGO) test $(PROFILE) --locked --workspace --doc

system: build released-programs ## Run the whole-system tests against real server processes
	$(CARGO) test $(PROFILE) --locked --workspace --test system -- --show-output --test-threads $(SYSTEM_TEST_THREADS)

# Without isolation, as a build in a new environment each time would compile more than the package's own code.
python: build ## Build, lint and test the Python package
	@python3 -c 'import ensurepip, venv' 2>/dev/null || tests/tools/install-packages.sh python3 python3-venv
	python3 -m venv $(SILHOUETTE_PYTHON)
	$(SILHOUETTE_PYTHON)/bin/pip install --quiet --requirement python/tests/requirements.txt
	$(SILHOUETTE_PYTHON)/bin/ruff format --check python
	$(SILHOUETTE_PYTHON)/bin/ruff check python
	cd python && $(SILHOUETTE_PYTHON)/bin/mypy
	PATH="$(SILHOUETTE_PYTHON)/bin:$$PATH" $(SILHOUETTE_PYTHON)/bin/pip install --quiet --force-reinstall --no-deps \
		--no-build-isolation ./python
	cd python && $(SILHOUETTE_PYTHON)/bin/python -m pytest

test-kubernetes: build kubernetes-programs test-documentation test-charts ## Run the next four, and test the operator against a real API server
	$(CARGO) test $(PROFILE) --locked --workspace --test kubernetes -- --show-output --test-threads $(SYSTEM_TEST_THREADS)
	kind/cluster.sh during $(MAKE) test-kind test-image

test-documentation: build tools ## Run every command of the documentation
	$(CARGO) test $(PROFILE) --locked --workspace --test documentation -- --show-output

test-charts: build kubernetes-programs ## Test the charts with Helm and a real API server
	$(CARGO) test $(PROFILE) --locked --workspace --test charts -- --show-output --test-threads $(SYSTEM_TEST_THREADS)

# In a test, kubelets pull nothing: the image is put on every node.
kind-image: kind-up image released-programs $(SILHOUETTE_TOOLS)/platform
	kind/enter.sh kind load docker-image silhouette:$(VERSION) >/dev/null 2>&1
	$(CARGO) test $(PROFILE) --locked --workspace --test kind --no-run

test-kind: kind-image ## Install, publish, fail over, resize and update on kind (needs root)
	kind/inside.sh $(CARGO) test $(PROFILE) --locked --workspace --test kind -- --show-output \
		--test-threads $(KIND_TEST_THREADS) $(TESTS)

test-image: image ## Assemble an image for amd64 and arm64, with stand-ins for foreign programs
	image/check-list.sh

##@ Long tests
.PHONY: soak soak-kubernetes test-ipv6 sanitize mutants

soak: build released-programs ## Run long fault schedules, statistics, fuzzing and the sanitizer
	SILHOUETTE_SOAK=1 $(CARGO) test $(PROFILE) --locked --workspace --test system -- --show-output --test-threads 1
	$(CARGO) test $(PROFILE) --locked --workspace $(CRATE_TESTS) -- --ignored
	FUZZ_TIMES=200 $(CARGO) test $(PROFILE) --locked --workspace --lib --bins $(CRATE_TESTS) disturbed
	SILHOUETTE_SOAK=1 SIMULATION_SCHEDULES=20000 $(CARGO) test $(PROFILE) --locked --workspace --test simulator --test state
	$(MAKE) sanitize
	$(CARGO) test $(PROFILE) --locked $(KERNELS_WORKSPACE)
	tests/tools/check-released-callers.sh $(notdir $(RELEASED))

soak-kubernetes: kind-image ## Run all tests on kind, including drains, frozen machines and IPv6
	kind/inside.sh $(CARGO) test $(PROFILE) --locked --workspace --test kind -- --show-output --test-threads 1 --include-ignored
	$(MAKE) test-ipv6

test-ipv6: kind-down ## Replace the kind cluster, and test with IPv6 only and with dual stack
	SILHOUETTE_KIND_IP_FAMILY=ipv6 kind/cluster.sh during $(MAKE) test-kind TESTS="installing ip_family --include-ignored"
	SILHOUETTE_KIND_IP_FAMILY=dual kind/cluster.sh during $(MAKE) test-kind TESTS="ip_family --include-ignored"

# Miri runs neither on a released compiler nor vector instructions. Instead, an address sanitizer and the standard
# library's own checks cover the modules with `unsafe` code. The tests that count steps would be too slow.
sanitize: setup ## Test the encoding and the retrieval under an address sanitizer
	RUSTC_BOOTSTRAP=1 RUSTFLAGS="-Z sanitizer=address -C debug-assertions" ASAN_OPTIONS=detect_leaks=0 \
		CARGO_TARGET_DIR=$(CARGO_TARGET_DIR)/sanitize $(CARGO) test $(PROFILE) --locked --target $(shell rustc --print host-tuple) \
		--package silhouette-okvs --package silhouette-pir --lib -- --skip steps

# The code that correctness, privacy and durability depend on. Each change is compiled and tested by its crate's tests,
# without those that count a program's steps: they take minutes.
MUTANTS ?= --file 'okvs/src/**' --file 'pir/src/**' --file 'server/src/state/**'

mutants: setup ## List code changes that no test catches (MUTANTS="--file okvs/src/probe.rs")
	@command -v cargo-mutants >/dev/null || $(CARGO) install --locked cargo-mutants
	CARGO_TARGET_DIR=$(CARGO_TARGET_DIR)/mutants \
		$(CARGO) mutants --profile release --output $(CARGO_TARGET_DIR) $(MUTANTS) -- -- --skip steps

##@ Local Kubernetes
.PHONY: kind-up kind-demo kind-shell kind-down

kind-up: setup ## Build and start a kind cluster with one control plane and three workers
	kind/cluster.sh up

kind-demo: kind-up ## Install both charts, and run a round as a Job of eight workers
	$(MAKE) image
	kind/demo.sh

kind-shell: ## Open a shell with kubectl, helm, kind and docker for that cluster
	kind/enter.sh

kind-down: ## Delete the cluster, and keep what was built
	kind/cluster.sh down

##@ Benchmarks
.PHONY: bench bench-okvs bench-pir bench-system loadtest

# All measurements go to one report; docs/performance.md is written from it.
REPORT := $(CARGO_TARGET_DIR)/bench/report.json
KERNELS := $(CARGO) run $(PROFILE) --locked $(KERNELS_WORKSPACE) -- --report $(REPORT)
CLUSTERS := $(CARGO) bench --locked --workspace --bench clusters -- --report $(REPORT) $(if $(GRAPH),--graph $(abspath $(GRAPH)))

bench: bench-okvs bench-pir bench-system ## Run the next three, and write bench/report.json in the target directory

bench-okvs: setup ## Measure the encoding beside its peers
	$(KERNELS) okvs
	$(CARGO) bench --locked --workspace --bench encode --bench decode

bench-pir: setup ## Measure the retrieval beside its peers
	$(KERNELS) pir
	$(CARGO) bench --locked --workspace --bench hint --bench answer --bench query

bench-system: build kubernetes-programs ## Measure real clusters beside etcd (GRAPH=FILE adds an edge list)
	$(CLUSTERS) all --etcd $(SILHOUETTE_KUBERNETES)/$(KUBERNETES_VERSION)/bin/etcd

loadtest: build ## Measure latency at fixed rates (LOAD="--lookups 100 --rounds 4 --seconds 60")
	$(CLUSTERS) load $(LOAD)

##@ Generated pages
.PHONY: docs docs-charts docs-performance

docs: setup ## Write the pages that are generated from the code
	SILHOUETTE_WRITE_DOCS=1 $(UNIT_TESTS) generated_page

docs-charts: docs kubernetes-programs ## Regenerate the charts' READMEs and golden templates
	SILHOUETTE_WRITE_DOCS=1 $(CARGO) test $(PROFILE) --locked --workspace --test charts generated

docs-performance: setup ## Write the tables and the chart of docs/performance.md from the report
	$(KERNELS) page docs

##@ Prerequisites, which the commands above install themselves
.PHONY: setup tools kubernetes-programs released-programs

setup: ## Install the required Debian packages
	@tests/tools/install-packages.sh $(PACKAGES)
	@command -v $(CARGO) >/dev/null || { \
		echo "setup: cargo is missing; install Rust 1.95 or newer, see https://rustup.rs" >&2; exit 1; }
	@# Cargo judges by modification times, so it would mistake the newer build of another clone for this one's.
	@if [ "$$(cat $(CARGO_TARGET_DIR)/checkout 2>/dev/null)" != "$(CURDIR)" ]; then \
		rm -rf $(BIN)/.fingerprint/silhouette-* && mkdir -p $(CARGO_TARGET_DIR) && \
		echo "$(CURDIR)" >$(CARGO_TARGET_DIR)/checkout; fi

tools: setup $(SILHOUETTE_TOOLS)/grpcurl ## Build grpcurl for the documentation's examples (installs Go if needed)

$(SILHOUETTE_TOOLS)/grpcurl: $(wildcard tests/tools/*)
	tests/tools/build-grpcurl.sh $@

kubernetes-programs: setup ## Build the control plane, kubectl and Helm (installs Go if needed)
	kind/build-programs.sh $(SILHOUETTE_KUBERNETES)/$(KUBERNETES_VERSION)/bin control-plane tools

released-programs: $(RELEASED)/silhouette-operator ## Build the released version's programs from the history

$(RELEASED)/silhouette-operator: | setup
	tests/tools/build-released.sh $(notdir $(RELEASED)) $(RELEASED)

$(SILHOUETTE_TOOLS)/platform: tests/tools/fetch-platform.sh kind/versions.env
	tests/tools/fetch-platform.sh $@
