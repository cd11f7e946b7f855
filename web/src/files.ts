/** Fetches and keeps the hints and encodings of one list. They belong to the series, so a call that ends early loses none. */

import { SilhouetteError } from "./error.js";
import type { Call } from "./transport.js";
import { Queue } from "./waiting.js";

/** A list can be read without its encodings, so their download is soon given up. */
const KINDS = {
  hint: { method: "GetHint", retry: "until the timeout" },
  encoding: { method: "DownloadEncoding", retry: "briefly" },
} as const;

interface File {
  /** The responses that have arrived, in order. */
  messages: Uint8Array[];
  /** Whether they are complete, and have passed the check against the list's description. */
  isChecked: boolean;
}

/** One kind of file, for each part of a list. */
export class Files {
  readonly #kind: keyof typeof KINDS;
  readonly #files: File[];
  /** One call at a time fetches. The next finds the file, or else continues it. */
  readonly #turns = new Queue(1);

  constructor(kind: keyof typeof KINDS, parts: number) {
    this.#kind = kind;
    this.#files = Array.from({ length: parts }, () => ({ messages: [], isChecked: false }));
  }

  get areComplete(): boolean {
    return this.#files.every((file) => file.isChecked);
  }

  /** Gives all files to the call's module, and first fetches what is missing. */
  async load(call: Call): Promise<void> {
    for (const [part, file] of this.#files.entries()) {
      // Preparing a large part takes tens of milliseconds.
      if (part > 0) await call.deadline.yield();
      const load = (): Promise<void> => this.#loadFile(call, part, file);
      await (file.isChecked ? load() : call.deadline.wait(this.#turns.run(call.deadline, load)));
    }
  }

  /** This may go on after the call has ended, and keeps its turn until then. */
  async #loadFile({ native, requests }: Call, part: number, file: File): Promise<void> {
    native.run("begin_file", this.#kind, part);
    for (const message of file.messages) native.run("add_to_file", message, part);
    if (file.isChecked) {
      native.run("reuse_file", "", part);
      return;
    }
    const onMessage = (message: Uint8Array): boolean => {
      const hasGrown = native.text("add_to_file", message, part) === "true";
      if (hasGrown) file.messages.push(message);
      return hasGrown;
    };
    try {
      const request = (): Uint8Array => native.run("file_request", "", part);
      await requests.send({ ...KINDS[this.#kind], request, onMessage, outlivesCall: true });
      native.run("check_file", "", part);
      file.isChecked = true;
    } catch (error) {
      // Any of the responses may be the wrong one.
      if (error instanceof SilhouetteError && error.reason === "INCONSISTENT") file.messages = [];
      throw error;
    }
  }
}
