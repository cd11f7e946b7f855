/** Looks keys up in the newest list of a series. */

import { SilhouetteError } from "./error.js";
import { Native } from "./native.js";
import { Calls, type Endpoint } from "./transport.js";

/** The result of a lookup. */
export interface Lookup {
  /** The key's value, or `null` if it is not in the list. A list of bare keys has empty values. */
  readonly value: Uint8Array | null;
  /** The list that was read, such as `blocklist/7`. */
  readonly round: string;
  /** Whether the server could not confirm that this is the current list, for example during an outage of the cluster. */
  readonly possiblyOld: boolean;
  /** Bytes in the bodies of all requests. */
  readonly bytesSent: number;
  /** Bytes in the bodies of all responses. The first lookup in each list also fetches its hint. */
  readonly bytesReceived: number;
}

/** The messages with a list's hint, which have passed the check against this description. */
interface Hint {
  readonly description: string;
  readonly messages: Uint8Array[];
}

/** A list that is replaced as a whole while clients read it. */
export class Series {
  /** The name of the series. */
  readonly name: string;
  readonly #endpoint: Endpoint;
  readonly #timeoutMs: number;
  /** The id of the list that was read last. */
  #knownRound = "";
  #hint: Hint | undefined;
  readonly #roundsWarnedOf = new Set<string>();

  /** Use `client.series(name)`. */
  constructor(name: string, endpoint: Endpoint, timeoutMs: number) {
    this.name = name;
    this.#endpoint = endpoint;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Returns the key's value in the newest list, or `null` if it is not in there. The node does not learn the key. If the list
   * is possibly old, this warns on the console, once for each list.
   */
  async get(key: string | Uint8Array): Promise<Uint8Array | null> {
    const { value, round, possiblyOld } = await this.lookUp(key);
    if (possiblyOld && !this.#roundsWarnedOf.has(round)) {
      this.#roundsWarnedOf.add(round);
      console.warn(`${round} may be out of date: no server could confirm that it is the current list`);
    }
    return value;
  }

  /** Like `get`, but also says which list was read, whether it is possibly old, and how many bytes that took. */
  async lookUp(key: string | Uint8Array): Promise<Lookup> {
    const bytes = typeof key === "string" ? new TextEncoder().encode(key) : key;
    if (!(bytes instanceof Uint8Array)) {
      throw new SilhouetteError("INVALID_ARGUMENT", "a key must be a string or a Uint8Array");
    }
    const calls = new Calls(this.#endpoint, AbortSignal.timeout(this.#timeoutMs));
    for (;;) {
      const native = await Native.create();
      const list = await this.#choose(native, calls);
      try {
        const value = await this.#query(native, calls, bytes);
        return { value, ...list, bytesSent: calls.bytesSent, bytesReceived: calls.bytesReceived };
      } catch (error) {
        if (!(error instanceof SilhouetteError && error.reason === "ROUND_NOT_FOUND")) throw error;
        // The list was deleted meanwhile. No answer has been decrypted, so the key plays no part in the retry.
      }
    }
  }

  /** Sends the requests with which the module chooses a list; the rules are in `client/core/src/choice.rs`. */
  async #choose(native: Native, calls: Calls): Promise<Pick<Lookup, "round" | "possiblyOld">> {
    let next = native.text("begin_choice", `${this.#knownRound}\n${this.name}`);
    while (next !== "read") {
      try {
        const response = await calls.unary("GetShape", native.run("shape_request"), { mayRetry: next === "ask" });
        next = native.text("on_shape", response);
      } catch (error) {
        next = error instanceof SilhouetteError ? native.text("on_failure", error.reason) : "fail";
        if (next === "fail") throw error;
      }
    }
    const [known = "", round = "", possiblyOld] = native.text("end_choice", this.#knownRound).split("\n");
    this.#knownRound = known;
    return { round, possiblyOld: possiblyOld === "true" };
  }

  async #query(native: Native, calls: Calls, key: Uint8Array): Promise<Uint8Array | null> {
    const description = native.run("description").join();
    const cached = this.#hint?.description === description ? this.#hint.messages : undefined;
    const messages = cached ?? (await calls.stream("GetHint", native.run("hint_request")));
    for (const message of messages) native.run("add_hint", message);
    native.run("set_key", key);
    this.#hint = { description, messages };
    for (let request = native.run("next_request"); request.length > 0; request = native.run("next_request")) {
      native.run("add_answers", await calls.unary("Query", request));
    }
    const value = native.run("value");
    return value.length === 0 ? null : value.slice(1);
  }
}
