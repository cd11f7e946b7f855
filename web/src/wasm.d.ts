/**
 * The WebAssembly module with gzip and in Base64, which `make web` writes. Unlike a file of its own, it needs no bundler's help.
 * It is compressed first, because a web server's compression of Base64 leaves a third more.
 */
export declare const WASM: string;
