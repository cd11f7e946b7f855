/** Checks what callers pass, since JavaScript has no compiler to do it. */

import { SilhouetteError } from "./error.js";

export function invalidArgument(problem: string): SilhouetteError {
  return new SilhouetteError("INVALID_ARGUMENT", problem);
}

/** Refuses other options than these. A misspelt one would turn off verification or padding, and nobody would notice. */
export function checkOptions(options: object, ...names: string[]): void {
  if (options === null || Object.keys(options).some((name) => !names.includes(name))) {
    throw invalidArgument(`the options must be an object with nothing but { ${names.join(", ")} }`);
  }
}

/** The URL under which a node's methods are. A relative one needs `/`, `./` or `../`, to tell it from a bare host name. */
export function readUrl(url: string | URL): URL {
  const page = /^\.{0,2}\//.test(`${url}`) ? (globalThis.document?.baseURI ?? globalThis.location?.href) : undefined;
  const base = URL.canParse(url, page) ? new URL(url, page) : undefined;
  if (base?.protocol !== "http:" && base?.protocol !== "https:") {
    throw invalidArgument(`${url} is not a URL such as https://lists.example:7604 or, in a web page, /lists`);
  }
  // A gateway may serve the node under a path.
  if (!base.pathname.endsWith("/")) base.pathname += "/";
  return base;
}

/** The public keys among the options of a series, in ascending order. The WebAssembly module checks their form. */
export function readPublicKeys(options: { readonly publicKey?: unknown }): string[] {
  checkOptions(options, "publicKey");
  if (!("publicKey" in Object(options))) return [];
  const keys = [options.publicKey].flat().map((key) => (typeof key === "string" ? key.trim() : ""));
  if (keys.length === 0 || keys.includes("")) {
    throw invalidArgument(
      "publicKey is empty or not a string; pass what `silhouettectl series keygen` printed, or leave the option out " +
        "to read without verification",
    );
  }
  return keys.sort();
}

/** Copies of the keys as bytes, so that the caller may reuse its own while the lookup waits. */
export function readKeys(keys: Iterable<unknown>): Uint8Array[] {
  if (typeof keys !== "object" || !keys?.[Symbol.iterator]) throw invalidArgument("the keys must be an array");
  return Array.from(keys, (key) => {
    if (typeof key === "string") return new TextEncoder().encode(key);
    if (key instanceof Uint8Array) return new Uint8Array(key);
    throw invalidArgument("a key must be a string or a Uint8Array");
  });
}

export function checkExactly(exactly: number | undefined, keys: number): void {
  if (exactly === undefined) return;
  if (exactly !== exactly >>> 0) throw invalidArgument("exactly must be a whole number of lookups");
  if (exactly < keys) throw invalidArgument(`there are more keys than ${exactly}; raise exactly, or pass fewer keys`);
}
