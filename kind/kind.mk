# Tests with Kubernetes, and a local cluster. Included by the Makefile; see kind/README.md.

# Links to the programs that the documentation's examples use, and what surrounds a cluster in the tests on kind.
SILHOUETTE_TOOLS ?= $(CACHE)/tools
# Links to the API server, etcd and the other programs that tests without nodes use.
SILHOUETTE_KUBERNETES ?= $(CACHE)/kubernetes
# The engine, caches and kubeconfig of a kind cluster.
SILHOUETTE_KIND ?= $(CACHE)/kind
export SILHOUETTE_TOOLS SILHOUETTE_KUBERNETES SILHOUETTE_KIND

# The default tests on kind mostly wait for pods, each in its own namespace. The long ones, which TESTS can select, also stop
# the operator or a machine, so they run one at a time.
KIND_TEST_THREADS ?= $(if $(TESTS),1,2)

##@ Tests with Kubernetes
.PHONY: test-api-server test-charts kind-image kind-programs test-kind soak-kubernetes test-ipv6 docs-charts

test-api-server: programs kubernetes-programs released-programs ## Test the operator against a real API server
	$(TEST) $(TIME_LIMIT) --test kubernetes -- --show-output $(REPORT_TIME) --test-threads $(KUBERNETES_TEST_THREADS)

test-charts: programs kubernetes-programs platform-servers ## Test the charts with Helm and a real API server, and the alerts with promtool
	$(TEST) $(TIME_LIMIT) --test charts -- --show-output $(REPORT_TIME) --test-threads $(KUBERNETES_TEST_THREADS)

# In a test, kubelets pull nothing: the image is put on every node. Only long tests need the released programs, the
# definitions of other projects, a gateway and Helm 3.
kind-image: kind-programs kind-up debug-image platform-servers \
	$(if $(TESTS),released-programs platform-definitions traefik helm-3)
	@tools/get-programs.sh "$(SILHOUETTE_KIND)/bin" helm
	kind/enter.sh kind load docker-image silhouette:$(VERSION)
	kind/worker-image.sh --build-arg PROFILE=dev

kind-programs: programs
	$(TEST) --test kind --no-run

test-kind: kind-image ## Install, publish, fail over, resize and update on kind (needs root)
	kind/inside.sh $(TEST) $(if $(TESTS),,$(TIME_LIMIT)) --test kind -- --show-output --test-threads $(KIND_TEST_THREADS) $(TESTS)

# The long tests cover the newest Kubernetes, which only Go provides. They replace a running cluster, which may be older.
soak-kubernetes test-ipv6: export SILHOUETTE_PROGRAMS_FROM ?= go
soak-kubernetes: kind-down ## Run all tests with the newest Kubernetes, including drains, frozen machines and IPv6
	$(MAKE) test-api-server test-charts
	$(MAKE) test-kind TESTS=--include-ignored
	$(MAKE) test-ipv6

test-ipv6: kind-down ## Replace the kind cluster, and test with IPv6 only and with dual stack
	SILHOUETTE_KIND_IP_FAMILY=ipv6 kind/cluster.sh during $(MAKE) test-kind TESTS="installing ip_family --include-ignored"
	SILHOUETTE_KIND_IP_FAMILY=dual kind/cluster.sh during $(MAKE) test-kind TESTS="ip_family --include-ignored"

docs-charts: docs kubernetes-programs ## Regenerate the charts' READMEs, golden templates and the manifest
	SILHOUETTE_WRITE_DOCS=1 $(TEST) --test charts generated

##@ Local Kubernetes
.PHONY: kind-up kind-demo kind-shell kind-down

kind-up: ## Start a kind cluster with one control plane and three workers
	kind/cluster.sh up

UNOPTIMISED := kind: the programs are unoptimised, so do not judge their speed; make kind-demo OPTIMISED=1 builds optimised ones

kind-demo: kind-up ## Install both charts, run ten workers through a failover, and serve a list (OPTIMISED=1 takes the optimised image)
ifeq ($(OPTIMISED),1)
	$(MAKE) image
	kind/demo.sh "$(IMAGE_REPOSITORY):$(VERSION)"
else
	$(MAKE) debug-image
	@echo "$(UNOPTIMISED)" >&2
	kind/demo.sh
endif

kind-shell: ## Open a shell with kubectl, helm, kind and docker for that cluster
	kind/enter.sh

kind-down: ## Delete the cluster, and keep what was fetched or built
	kind/cluster.sh down

##@ Programs of other projects: from the PATH, else from conda-forge, else built with Go
.PHONY: tools grpcurl kubernetes-programs traefik helm-3 platform-servers platform-definitions platform-registry

tools: grpcurl kubernetes-programs ## Get grpcurl, the API server, the controller manager, etcd, kubectl, Helm and helm-docs

grpcurl:
	@tools/get-programs.sh "$(SILHOUETTE_TOOLS)" grpcurl

# kubectl has a line of its own, so that the user's is taken even if the API server comes from elsewhere.
kubernetes-programs:
	@tools/get-programs.sh "$(SILHOUETTE_KUBERNETES)/bin" etcd kube-apiserver kube-controller-manager
	@tools/get-programs.sh "$(SILHOUETTE_KUBERNETES)/bin" kubectl helm helm-docs

traefik:
	@SILHOUETTE_PROGRAMS_FROM='path conda-forge' tools/get-programs.sh "$(SILHOUETTE_TOOLS)/platform" traefik

helm-3:
	@SILHOUETTE_PROGRAMS_FROM='path conda-forge' SILHOUETTE_PROGRAMS_MAJOR=3 tools/get-programs.sh "$(SILHOUETTE_TOOLS)/helm-3" helm

platform-servers platform-definitions platform-registry: platform-%:
	@tests/tools/fetch-platform.sh "$(SILHOUETTE_TOOLS)/platform" $*
