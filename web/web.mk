# The client for browsers. Included by the Makefile.

##@ The client for browsers
.PHONY: demo-browser web web-tools extension lint-browser

WASM_TARGET := wasm32-unknown-unknown
WASM := $(TARGET)/for-$(WASM_TARGET)/$(WASM_TARGET)/web/silhouette_web.wasm

demo-browser: web ## Serve a page that checks URLs privately in a signed list (PORT=8000; your file: LIST=FILE KEYS=domain COLUMN=; your mirror: URL= SERIES= PUBLIC_KEY=)
ifndef URL
	$(CARGO) build --locked --package silhouette-demo --package silhouette-server --package silhouettectl
endif
	@PATH="$(TARGET)/debug:$$PATH" node web/build/demo/main.js \
		--port="$$PORT" --list="$$LIST" --keys="$$KEYS" --column="$$COLUMN" \
		--url="$$URL" --series="$$SERIES" $${PUBLIC_KEY+--public-key="$$PUBLIC_KEY"}

web: setup web-tools ## Build the TypeScript package and its WebAssembly, into web/build
	tools/cargo-for.sh $(WASM_TARGET) build --profile web --package silhouette-web
	rm -rf web/build
	cd web && npx tsc
	printf 'export const WASM = "%s";\n' "$$(gzip -9n <"$(WASM)" | base64 | tr -d '\n')" >web/build/src/wasm.js
	install -m 644 "$(WASM)" web/build/src/silhouette.wasm

UNPACKED := web/build/extension-unpacked

extension: web ## Build the extension for Chromium and Firefox, into web/build/extension-unpacked
	mkdir -p $(UNPACKED)/extension $(UNPACKED)/src
	cp LICENSE web/extension/manifest.json $(UNPACKED)
	cp web/build/extension/*.js web/extension/*.html web/extension/style.css web/extension/icon.png $(UNPACKED)/extension
	cp web/build/src/*.js $(UNPACKED)/src

web-tools:
	@tools/setup.sh npm
	@node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' || { \
		echo "setup: Node.js is too old; install version 26 or newer, see https://nodejs.org" >&2; exit 1; }
	cd web && npm ci --prefer-offline --no-audit --no-fund --loglevel error

lint-browser: web-tools
	cd web && npx biome ci --error-on-warnings
	cd tests/proxies && ../../web/node_modules/.bin/biome ci --error-on-warnings --indent-style space --line-width 120 reader.js
	cd tests/second_reader && ../../web/node_modules/.bin/biome ci --error-on-warnings --indent-style space --line-width 120 record-queries.mjs
	tools/cargo-for.sh $(WASM_TARGET) clippy --profile web --package silhouette-web -- -D warnings
