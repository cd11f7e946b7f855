# The image and a release. Included by the Makefile.

##@ Image and release
.PHONY: image debug-image test-image dist test-dist test-push release-images push-release draft-release helm

# The image's name without its tag. Registries refuse capitals, which the name of a Git repository may have.
IMAGE_REPOSITORY ?= silhouette
override IMAGE_REPOSITORY := $(shell echo '$(IMAGE_REPOSITORY)' | tr A-Z a-z)

# On Debian and Ubuntu, the image gets a base with the system's own C library, so it can take programs that were compiled
# outside. On other systems, they are compiled inside Docker.
COMPILE_IN_DOCKER ?= $(shell grep -qsxE 'ID=(debian|ubuntu)' /etc/os-release || echo 1)

image: $(if $(COMPILE_IN_DOCKER),,build) ## Build and check the container image, with its bill of materials
	deploy/image/build.sh $(if $(COMPILE_IN_DOCKER),,--programs "$(BIN)") "$(IMAGE_REPOSITORY):$(VERSION)"
	deploy/image/check.sh "$(IMAGE_REPOSITORY):$(VERSION)"

# With the packages of `make demo`, Cargo chooses the same features, and compiles only what that has left out.
debug-image: $(if $(COMPILE_IN_DOCKER),,setup) ## Build the container image quickly, with unoptimised programs
ifeq ($(COMPILE_IN_DOCKER),)
	$(BUILD_DEMO) --package silhouette-operator --package silhouette-graph
	deploy/image/build.sh --programs "$(TARGET)/debug"
else
	@echo "image: compiling inside Docker, which cannot reuse what make demo has built" >&2
	deploy/image/build.sh --profile dev
endif

test-image: debug-image ## Check the image with unoptimised programs, and its assembly for amd64 and arm64
	deploy/image/check.sh
	deploy/image/check-list.sh

WITH_HELM = HELM="$(SILHOUETTE_KUBERNETES)/bin/helm"

helm:
	@tools/get-programs.sh "$(SILHOUETTE_KUBERNETES)/bin" helm

WHEELS := $(TARGET)/dist-wheels

dist: site build extension python-environment helm ## Put programs, packages, the extension, the manual, charts, manifest and checksums into dist/ (IMAGE_REPOSITORY=NAME)
	@tools/setup.sh zip
	rm -rf "$(WHEELS)"
	cd python && CARGO_TARGET_DIR="$(TARGET)" "$(VENV)"/bin/maturin build --release --out "$(WHEELS)"
	$(WITH_HELM) deploy/release/pack.sh "$(BIN)" "$(WHEELS)"/*.whl "$(SITE)" "$(IMAGE_REPOSITORY)"

test-dist: helm ## Unpack dist/ outside the checkout, and run the README's examples with it
	@tools/setup.sh python3
	$(WITH_HELM) deploy/release/check.sh

test-push: kind-up platform-registry ## Push a release to a registry on loopback, and install from it on kind (needs root)
	$(MAKE) dist IMAGE_REPOSITORY=localhost:5000/silhouette
	@tools/setup.sh clang openssl jq skopeo readelf
	$(WITH_HELM) deploy/release/check-push.sh

# For .github/workflows/release.yaml. PARTS are the dist/ folders of all systems.
release-images push-release draft-release: PARTS ?= dist

release-images:
	deploy/release/images.sh $(PARTS)

push-release: helm
	$(WITH_HELM) deploy/release/push.sh "$${GITHUB_REF_NAME:-v$(VERSION)}" "$(IMAGE_REPOSITORY)" $(PARTS)

draft-release:
	deploy/release/draft.sh "$${GITHUB_REF_NAME:-v$(VERSION)}" $(PARTS)
