/** Calls the WebAssembly module, which builds and checks all messages; `native/src/exports.rs` is the other side. */

import { SilhouetteError } from "./error.js";
import { WASM } from "./wasm.js";

type Step =
  | "begin_call"
  | "allows_early_query"
  | "begin_choice"
  | "shape_request"
  | "on_shape"
  | "on_failure"
  | "end_choice"
  | "plan"
  | "missing_files"
  | "begin_files"
  | "files_request"
  | "add_to_files"
  | "read_download"
  | "begin_queries"
  | "add_query"
  | "add_answers"
  | "open_answers"
  | "finish_queries"
  | "end_call"
  | "url_normal_form"
  | "reason";

type Exports = Record<Step, (first: bigint, second: bigint) => number> & {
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

/** Uses a module that the platform has compiled, in place of the embedded one. */
export function useModule(module: WebAssembly.Module): void {
  compiled = Promise.resolve(module);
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
  const bytes = new Uint8Array(characters.length);
  // For the module, `map` would take several milliseconds longer.
  for (let index = 0; index < bytes.length; index++) bytes[index] = characters.charCodeAt(index);
  return bytes;
}

/** How many instances a page keeps between calls, for all its series. Each holds a few megabytes. */
const IDLE_INSTANCES = 4;

/** The most recently used comes first. */
let idle: { owner: symbol; native: Native }[] = [];

/** An instance of the module, which serves one call at a time, with any number of keys. */
export class Native {
  readonly #exports: Exports;
  /** Whether a step was cut short by an exception, which leaves the module's state undefined. */
  #isBroken = false;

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

  /** Takes an instance that this owner has left, if it is still there. */
  static takeIdle(owner: symbol): Native | undefined {
    const found = idle.find((each) => each.owner === owner);
    idle = idle.filter((each) => each !== found);
    return found?.native;
  }

  /** Leaves the instance for the owner's next call, which then need not verify the manifest and expand the hints again. */
  leaveIdle(owner: symbol): void {
    if (this.#isBroken) return;
    this.run("end_call");
    idle = [{ owner, native: this }, ...idle].slice(0, IDLE_INSTANCES);
  }

  /** Runs a step, and returns its output. Some steps take numbers besides their input. */
  run(step: Step, input: Uint8Array | string = "", first = 0, second = 0): Uint8Array {
    const bytes = typeof input === "string" ? encoder.encode(input) : input;
    let length: number;
    try {
      this.#buffer(bytes.length).set(bytes);
      length = this.#exports[step](BigInt(first), BigInt(second));
    } catch (error) {
      this.#isBroken = true;
      throw error;
    }
    if (length >= 0) return this.#buffer(length).slice();
    const [reason = "", ...words] = decoder.decode(this.#buffer(~length)).split(" ");
    throw new SilhouetteError(reason, words.join(" "));
  }

  /** Runs a step whose output is text. */
  text(step: Step, input?: Uint8Array | string, first?: number, second?: number): string {
    return decoder.decode(this.run(step, input, first, second));
  }

  #buffer(length: number): Uint8Array {
    // This may grow the memory, which replaces `memory.buffer`.
    const address = this.#exports.buffer(length);
    return new Uint8Array(this.#exports.memory.buffer, address, length);
  }
}
