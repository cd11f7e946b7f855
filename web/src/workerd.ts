/** The package for Cloudflare Workers, which compile WebAssembly only if it is imported as a file. */

import { useModule } from "./native.js";
// @ts-expect-error: `make web` writes this file, and the platform turns it into a module.
import module from "./silhouette.wasm";

useModule(module);

export * from "./index.js";
