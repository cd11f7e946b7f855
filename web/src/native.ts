/** Calls the WebAssembly module, which builds and checks all messages; `native/src/exports.rs` is the other side. */

import { SilhouetteError } from "./error.js";
import { WASM } from "./wasm.js";

type Step =
  | "set_series"
  | "add_public_key"
  | "add_key"
  | "begin_choice"
  | "shape_request"
  | "on_shape"
  | "on_failure"
  | "to_remember"
  | "list_details"
  | "list_identity"
  | "plan"
  | "parts"
  | "begin_file"
  | "file_request"
  | "add_to_file"
  | "check_file"
  | "reuse_file"
  | "read_download"
  | "begin_queries"
  | "add_query"
  | "add_answers"
  | "open_answer"
  | "finish_queries"
  | "refuse_invalid_keys"
  | "verdict"
  | "problem"
  | "value"
  | "matched"
  | "reason";

type Exports = Record<Step, (number: bigint) => number> & {
  memory: WebAssembly.Memory;
  buffer(length: number): number;
};

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

let compiled: Promise<WebAssembly.Module> | undefined;

/** Compiles the module, unless that has been done. */
export function compile(): Promise<WebAssembly.Module> {
  compiled ??= unpackAndCompile();
  return compiled;
}

async function unpackAndCompile(): Promise<WebAssembly.Module> {
  const unpacked = new Blob([fromBase64(WASM)]).stream().pipeThrough(new DecompressionStream("gzip"));
  const bytes = await new Response(unpacked).arrayBuffer();
  try {
    return await WebAssembly.compile(bytes);
  } catch (cause) {
    const advice = "add 'wasm-unsafe-eval' to script-src in the content security policy of the page or extension";
    const problem = "WebAssembly" in globalThis ? `was refused; ${advice}` : "is turned off; enable it for this site";
    throw new SilhouetteError("NO_WEBASSEMBLY", `WebAssembly ${problem}`, { cause });
  }
}

export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const characters = atob(text);
  return new Uint8Array(characters.length).map((_, index) => characters.charCodeAt(index));
}

/** An instance of the module, which is good for one call with any number of keys. */
export class Native {
  readonly #exports: Exports;

  private constructor(exports: Exports) {
    this.#exports = exports;
  }

  static async create(): Promise<Native> {
    const memory = (address: number, length: number) => new Uint8Array(exports.memory.buffer, address, length);
    const host = {
      fill_randomly(address: number, length: number): void {
        crypto.getRandomValues(memory(address, length));
      },
      parse_host(urlAddress: number, urlLength: number, hostAddress: number, capacity: number): number {
        const url = decoder.decode(memory(urlAddress, urlLength));
        const name = URL.canParse(url) ? new URL(url).hostname : "";
        const { read, written } = encoder.encodeInto(name, memory(hostAddress, capacity));
        return read === name.length ? written : 0;
      },
    };
    const exports = (await WebAssembly.instantiate(await compile(), { host })).exports as Exports;
    return new Native(exports);
  }

  /** Runs a step, and returns its output. Some steps take a number besides their input. */
  run(step: Step, input: Uint8Array | string = "", number = 0): Uint8Array {
    const bytes = typeof input === "string" ? encoder.encode(input) : input;
    this.#buffer(bytes.length).set(bytes);
    const length = this.#exports[step](BigInt(number));
    if (length >= 0) return this.#buffer(length).slice();
    const [reason = "", ...words] = decoder.decode(this.#buffer(~length)).split(" ");
    throw new SilhouetteError(reason, words.join(" "));
  }

  /** Runs a step whose output is text. */
  text(step: Step, input?: Uint8Array | string, number?: number): string {
    return decoder.decode(this.run(step, input, number));
  }

  #buffer(length: number): Uint8Array {
    // This may grow the memory, which replaces `memory.buffer`.
    const address = this.#exports.buffer(length);
    return new Uint8Array(this.#exports.memory.buffer, address, length);
  }
}
