/** The size of the package as a visitor downloads it. */

import { readdirSync, readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";

/** The bytes of all its scripts, including the WebAssembly, if each is sent with gzip. */
export function compressedPackageBytes(): number {
  const sources = new URL("../src/", import.meta.url);
  const scripts = readdirSync(sources).filter((name) => name.endsWith(".js"));
  return scripts.reduce((sum, name) => sum + gzipSync(readFileSync(new URL(name, sources))).length, 0);
}
