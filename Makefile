# Commands to build, run and test. `make` alone lists them.

CARGO := cargo

# The demonstration and the tests use Cargo's ordinary profile and folder, so they share their work with plain `cargo`.
TARGET := $(abspath $(or $(CARGO_TARGET_DIR),target))
TEST := $(CARGO) test --locked --workspace

# What is slow to get and the same for all clones.
CACHE := $(HOME)/.cache/silhouette

PROGRAMS := silhouette-server silhouettectl silhouette-graph silhouette-operator
# Where `make build` puts the optimised programs.
BIN := $(or $(CARGO_TARGET_DIR),$(CACHE)/target)/release

# The version of all crates, the image and the charts.
VERSION := $(shell awk -F '"' '/^version = / { print $$2; exit }' Cargo.toml)

# Benchmarks that link other implementations have their own workspace, so that the product does not depend on those.
KERNELS_WORKSPACE := --manifest-path bench/kernels/Cargo.toml --target-dir $(TARGET)

# System tests start three or more servers each; more than two tests at a time starve a small machine.
SYSTEM_TEST_THREADS ?= 2

.DEFAULT_GOAL := help

.PHONY: help
help:
	@awk -F ':.*## ' '/^##@/ { print "\n" substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  make %-19s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Build and run
.PHONY: demo build programs setup

demo: setup ## Run rounds on three real nodes (GRAPH=FILE takes an edge list)
	$(CARGO) build --locked --package silhouette-demo --package silhouette-server --package silhouettectl
	$(TARGET)/debug/silhouette-demo $(if $(GRAPH),--graph "$(GRAPH)")

build: setup ## Build the optimised programs
	$(CARGO) build --locked --release $(addprefix --package ,$(PROGRAMS))

# The programs that tests run, in $(TARGET)/debug.
programs: setup
	$(CARGO) build --locked --workspace --bins --examples

setup:

include tests/tests.mk
include kind/kind.mk
include deploy/deploy.mk
