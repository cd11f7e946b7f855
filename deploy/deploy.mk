# The image, the manifest and a release. Included by the Makefile.

##@ Image and release
.PHONY: image debug-image test-image man

# On Debian and Ubuntu, the image gets a base with the system's own C library, so it can take programs that were compiled
# outside. On other systems, they are compiled inside Docker.
HAS_MATCHING_BASE := $(shell grep -sxE 'ID=(debian|ubuntu)' /etc/os-release)

image: $(if $(HAS_MATCHING_BASE),build) ## Build and check the container image, with its bill of materials
	deploy/image/build.sh $(if $(HAS_MATCHING_BASE),--programs "$(BIN)")
	deploy/image/check.sh

# The same image with unoptimised programs, for tests on kind.
debug-image: $(if $(HAS_MATCHING_BASE),programs)
	deploy/image/build.sh $(if $(HAS_MATCHING_BASE),--programs "$(TARGET)/debug",--profile dev)

test-image: debug-image ## Check the image with unoptimised programs, and its assembly for amd64 and arm64
	deploy/image/check.sh --any-size
	deploy/image/check-list.sh

man: build ## Write the manual pages of silhouettectl to man/ beside the optimised programs' folder
	"$(BIN)/silhouettectl" man --dir "$(dir $(BIN))man"
