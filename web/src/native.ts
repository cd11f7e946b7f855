/** Calls the WebAssembly module, which builds and checks all messages; `native/src/exports.rs` is the other side. */

import { SilhouetteError } from "./error.js";
import { WASM } from "./wasm.js";

type Step =
  | "begin_choice"
  | "shape_request"
  | "on_shape"
  | "on_failure"
  | "end_choice"
  | "description"
  | "hint_request"
  | "add_hint"
  | "set_key"
  | "next_request"
  | "add_answers"
  | "value"
  | "reason";

type Exports = Record<Step, () => number> & { memory: WebAssembly.Memory; buffer(length: number): number };

let compiled: Promise<WebAssembly.Module> | undefined;

/** Compiles the module, unless that has been done. */
export function compile(): Promise<WebAssembly.Module> {
  compiled ??= WebAssembly.compile(fromBase64(WASM));
  return compiled;
}

export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const characters = atob(text);
  return new Uint8Array(characters.length).map((_, index) => characters.charCodeAt(index));
}

/** An instance of the module, which is good for one lookup. */
export class Native {
  readonly #exports: Exports;

  private constructor(exports: Exports) {
    this.#exports = exports;
  }

  static async create(): Promise<Native> {
    const fillRandomly = (address: number, length: number): void => {
      crypto.getRandomValues(new Uint8Array(exports.memory.buffer, address, length));
    };
    const instance = await WebAssembly.instantiate(await compile(), { host: { fill_randomly: fillRandomly } });
    const exports = instance.exports as Exports;
    return new Native(exports);
  }

  /** Runs a step, and returns its output. */
  run(step: Step, input: Uint8Array = new Uint8Array()): Uint8Array {
    this.#buffer(input.length).set(input);
    const length = this.#exports[step]();
    if (length < 0) {
      throw new SilhouetteError("INCONSISTENT", new TextDecoder().decode(this.#buffer(~length)));
    }
    return this.#buffer(length).slice();
  }

  /** Runs a step whose output is text. */
  text(step: Step, input: Uint8Array | string): string {
    const bytes = typeof input === "string" ? new TextEncoder().encode(input) : input;
    return new TextDecoder().decode(this.run(step, bytes));
  }

  #buffer(length: number): Uint8Array {
    // This may grow the memory, which replaces `memory.buffer`.
    const address = this.#exports.buffer(length);
    return new Uint8Array(this.#exports.memory.buffer, address, length);
  }
}
