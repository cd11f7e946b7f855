# The parts of `make ci-extras`, each of which is a target extra-PART. Included by the Makefile.
#
# .ci/lanes.sh has the order in which they all run. docs/internals/development.md says what each one needs.

EXTRAS := lint site arm constant-time rust-examples released-python go browser extension proxies second-reader year hosting without-root

.PHONY: proxy-tools $(addprefix extra-,$(EXTRAS))

# These need builds of their own. Clippy's first call checks the libraries with only the features that their users get.
extra-lint: setup hakari
	PATH="$(LINTERS):$$PATH" $(CARGO) hakari generate --diff
	$(CARGO) clippy --locked --package silhouette-python -- -D warnings
	$(CARGO) clippy --locked $(KERNELS_WORKSPACE) --all-targets -- -D warnings
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --locked --workspace --no-deps --document-private-items

extra-site: site

# The last line emulates a processor without dot products, which must get the same answers from the portable kernel.
extra-arm: setup
	tests/tools/require-tests.sh tests/tools/on-arm.sh test --package silhouette-okvs --test integration known_answers::
	tests/tools/require-tests.sh tests/tools/on-arm.sh test --package silhouette-pir --lib the_kernel_for_arm -- --ignored
	tests/tools/require-tests.sh tests/tools/on-arm.sh test --package silhouette-pir --lib vectors_pin
	QEMU_CPU=cortex-a72 tests/tools/require-tests.sh tests/tools/on-arm.sh test --package silhouette-pir --lib vectors_pin_hint

# In the release profile, since that has the instructions that users run.
extra-constant-time: setup
	tests/tools/require-tests.sh $(CARGO) test --locked $(TIME_LIMIT) --release --package silhouette-pir --lib steps

# Cargo has nothing left to compile here. Its messages name the libraries, with which the tests link the examples.
extra-rust-examples: programs python-package
	$(BUILD_PROGRAMS) --message-format json-render-diagnostics >"$(TARGET)/programs.jsonl"
	CARGO_MESSAGES="$(TARGET)/programs.jsonl" RELEASED_COMMIT=$(RELEASED_COMMIT) PATH="$(TARGET)/debug:$$PATH" \
		"$(VENV)"/bin/python -m pytest --timeout 300 -p no:cacheprovider tests/documentation

extra-released-python: programs python-package
	tests/tools/check-released-python.sh $(RELEASED_COMMIT) "$(VENV)"/bin/python

extra-go: programs
	@tools/setup.sh go protoc
	tests/tools/check-go-worker.sh "$(TARGET)/debug"

extra-browser: programs released-programs web lint-browser traefik
	@tools/setup.sh chromium openssl
	@mkdir -p "$(TIMES)/browser"
	cd web && PATH="$(TARGET)/debug:$(TARGET)/debug/examples:$(SILHOUETTE_TOOLS)/platform:$$PATH" \
		RELEASED_PROGRAMS="$(RELEASED_PROGRAMS)" \
		node --test --test-concurrency 1 --test-timeout 600000 --test-reporter spec --test-reporter-destination stdout \
		--test-reporter junit --test-reporter-destination "$(TIMES)/browser/junit.xml" build/tests/$(TESTS)*.test.js

extra-extension: programs extension
	@tools/setup.sh chromium firefox
	cd web && PATH="$(TARGET)/debug:$$PATH" \
		node --test --test-timeout 900000 --test-reporter spec build/tests/extension/extension.test.js

# The namespace for processes ends all servers together with the tests.
PROXY_TEST = PATH="$(TARGET)/debug:$(SILHOUETTE_TOOLS)/platform:$$PATH" RELEASED_PROGRAMS="$(RELEASED_PROGRAMS)" \
	unshare --net --pid --kill-child --mount-proc "$(VENV)"/bin/python -m pytest --timeout 300 -p no:cacheprovider tests/proxies

extra-proxies: programs released-programs python-package web proxy-tools
	$(PROXY_TEST) --junit-xml "$(TIMES)/proxies/junit.xml" -k "$(TESTS)"

proxy-tools:
	@tools/setup.sh ip curl npm
	@tests/tools/fetch-platform.sh "$(SILHOUETTE_TOOLS)/platform" proxies
	cd tests/proxies && npm ci --prefer-offline --no-audit --no-fund --loglevel error

extra-second-reader: programs released-programs python-environment web
	PROGRAMS="$(TARGET)/debug" RELEASED_PROGRAMS="$(RELEASED_PROGRAMS)" WEB_PACKAGE=web/build/src/index.js \
		"$(VENV)"/bin/python -m pytest --timeout 300 -p no:cacheprovider tests/second_reader \
		--junit-xml "$(TIMES)/second-reader/junit.xml" -k "$(TESTS)"

extra-year: TESTS := long::year::
extra-year: system

HOSTING_TEST = kind/engine.sh during "$(VENV)"/bin/python -m pytest --timeout 1800 -p no:cacheprovider

extra-hosting: $(if $(ARCHIVE),,programs) python-environment
	PROGRAMS="$(TARGET)/debug" $(HOSTING_TEST) tests/hosting/test_page.py --junit-xml "$(TIMES)/hosting/junit.xml" -k "$(TESTS)"

extra-without-root:
	@tools/setup.sh g++
	$(CARGO) fetch --locked --quiet
	tests/tools/check-without-root.sh
