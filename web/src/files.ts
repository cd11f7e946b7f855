/** Fetches and keeps the hints and encodings of one list. They belong to the series, so a call that ends early loses none. */

import { SilhouetteError } from "./error.js";
import type { Call } from "./transport.js";
import { Queue } from "./waiting.js";

/** A list can be read without its encodings, so their download is soon given up. */
const KINDS = {
  hint: { method: "GetHint", retry: "until the timeout" },
  encoding: { method: "DownloadEncoding", retry: "briefly" },
} as const;

/** One kind of file, for all parts of a list. */
export class Files {
  readonly #kind: keyof typeof KINDS;
  /** The responses that have arrived, in the order of the parts. */
  #messages: Uint8Array[] = [];
  #areComplete = false;
  /** One call at a time fetches. The next finds the files, or else continues them. */
  readonly #turns = new Queue(1);

  constructor(kind: keyof typeof KINDS) {
    this.#kind = kind;
  }

  /** Whether all have arrived, and have passed the check against the list's description. */
  get areComplete(): boolean {
    return this.#areComplete;
  }

  /** Gives all files to the call's module, and first fetches what is missing. */
  load(call: Call): Promise<void> {
    const load = (): Promise<void> => this.#load(call);
    return this.#areComplete ? load() : call.deadline.wait(this.#turns.run(call.deadline, load));
  }

  /** This may go on after the call has ended, and keeps its turn until then. */
  async #load({ native, requests }: Call): Promise<void> {
    const countMissing = (): number => Number(native.text("missing_files", this.#kind));
    if (this.#areComplete && countMissing() === 0) return;
    native.run("begin_files", this.#kind, Number(this.#areComplete));
    for (const message of this.#messages) native.run("add_to_files", message);
    const request = (): Uint8Array => native.run("files_request");
    const onMessage = (message: Uint8Array): boolean => {
      const hasGrown = native.text("add_to_files", message) === "true";
      if (hasGrown) this.#messages.push(message);
      return hasGrown;
    };
    try {
      // One response has all hints. Each encoding takes its own.
      for (let missing = countMissing(); missing > 0; missing = countMissing()) {
        await requests.send({ ...KINDS[this.#kind], request, onMessage, outlivesCall: true });
        if (countMissing() > (this.#kind === "hint" ? 0 : missing - 1)) {
          throw new SilhouetteError(
            "INCONSISTENT",
            `the ${this.#kind} is invalid: it ends too early; update the server`,
          );
        }
      }
      this.#areComplete = true;
    } catch (error) {
      // Any of the responses may be the wrong one.
      if (error instanceof SilhouetteError && error.reason === "INCONSISTENT") this.#messages = [];
      throw error;
    }
  }
}
