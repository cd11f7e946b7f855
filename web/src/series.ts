/** Looks keys up in the newest list of a series. */

import { checkExactly, checkOptions, readKeys } from "./arguments.js";
import { SilhouetteError } from "./error.js";
import { Native } from "./native.js";
import { type Endpoint, Requests } from "./transport.js";
import { type Deadline, Queue } from "./waiting.js";

/**
 * How many calls to one origin run at a time. Each has an instance of the module, of which Chromium allows about 125, and
 * browsers open only six connections to an origin.
 */
const CONCURRENT_CALLS = 4;

/** The default time limit of a call. A first lookup in a full part moves 400 KB, which takes that long at 110 kbit/s. */
const TIMEOUT_PER_PART_MS = 30_000;

/** A key as a person types it, such as a URL. A string stands for its UTF-8 bytes. */
export type Key = string | Uint8Array;

/** Settings of a call. */
export interface CallOptions {
  /** Ends the call, which then fails with the signal's reason. Other calls go on. */
  readonly signal?: AbortSignal | undefined;
}

/** Settings of `getMany`. */
export interface GetManyOptions extends CallOptions {
  /** Sends this many queries to each part of the list, however few keys there are, so that the node does not learn their number. */
  readonly exactly?: number | undefined;
}

/** Which list a call has read, and what that cost. */
export interface LookupDetails {
  /** The list that was read, such as `blocklist/7`. */
  readonly round: string;
  /** Whether the server could not confirm that this is the current list, or this client has seen one that was signed later. */
  readonly possiblyOld: boolean;
  /** Whether the list is signed with one of the series' public keys. Without `publicKey` it is always false. */
  readonly verified: boolean;
  /** When the list was signed, or `null` if it is not signed. Rely on it only if the list is `verified`. */
  readonly signedAt: Date | null;
  /** Bytes in the bodies of all requests. */
  readonly bytesSent: number;
  /** Bytes in the bodies of all responses. The first lookup in each list also fetches its manifest and hints. */
  readonly bytesReceived: number;
}

/** The result of `lookUp`. */
export interface Lookup extends LookupDetails {
  /** The key's value, or `null` if it is not in the list. A list of bare keys has empty values. */
  readonly value: Uint8Array | null;
  /** The entry that matched, in its normal form, or `null`. In a list of domains it may be a parent of the key. */
  readonly matched: string | null;
}

/** The result of `getMany`. Its arrays are in the order of the keys. */
export interface Lookups extends LookupDetails {
  /** Each key's value, or `null` if it is not in the list. */
  readonly values: (Uint8Array | null)[];
  /** The entry that each key matched, or `null`. */
  readonly matched: (string | null)[];
}

/** What the steps of one call share. */
interface Call {
  readonly native: Native;
  readonly requests: Requests;
  readonly deadline: Deadline;
}

/** The messages with the hint of a list's part, which have passed the check against this description. */
interface Hint {
  readonly description: string;
  readonly messages: Uint8Array[];
}

/** By origin and not by client, since a program may connect anew for each lookup. */
const queues = new Map<string, Queue>();

/** A list that is replaced as a whole while clients read it. */
export class Series {
  /** The name of the series. */
  readonly name: string;
  readonly #publicKeys: string[];
  readonly #endpoint: Endpoint;
  readonly #timeoutMs: number | undefined;
  readonly #queue: Queue;
  /** One call at a time downloads a manifest or hint, which the others then find. If it fails or is aborted, the next one tries. */
  readonly #downloads = new Queue(1);
  /** What the module wants to remember of the list that was read last, including its manifest. */
  #knownList: Uint8Array | undefined;
  /** The number of that list's parts. */
  #parts = 1;
  /** By the index of their part. A call that fails leaves those that it has downloaded to the next. */
  readonly #hints: (Hint | undefined)[] = [];
  readonly #roundsWarnedOf = new Set<string>();

  /** Use `client.series(name)`. */
  constructor(name: string, publicKeys: string[], endpoint: Endpoint, timeoutMs: number | undefined) {
    this.name = name;
    this.#publicKeys = publicKeys;
    this.#endpoint = endpoint;
    this.#timeoutMs = timeoutMs;
    this.#queue = queues.get(endpoint.url.origin) ?? new Queue(CONCURRENT_CALLS);
    queues.set(endpoint.url.origin, this.#queue);
  }

  /** Returns whether the key is in the newest list. Otherwise it is like `get`. */
  async has(key: Key, options?: CallOptions): Promise<boolean> {
    return (await this.get(key, options)) !== null;
  }

  /**
   * Returns the key's value in the newest list, or `null` if it is not in there. The node does not learn the key. If the list
   * is possibly old, this warns on the console, once for each list.
   */
  async get(key: Key, options?: CallOptions): Promise<Uint8Array | null> {
    const { value, round, possiblyOld } = await this.lookUp(key, options);
    if (possiblyOld && !this.#roundsWarnedOf.has(round)) {
      this.#roundsWarnedOf.add(round);
      console.warn(`${round} may be out of date: no server could confirm that it is the current list`);
    }
    return value;
  }

  /** Like `get`, but also says which entry matched, which list was read, and whether that is verified or possibly old. */
  async lookUp(key: Key, options: CallOptions = {}): Promise<Lookup> {
    checkOptions(options, "signal");
    const { values, matched, ...details } = await this.getMany([key], { signal: options.signal });
    return { value: values[0] ?? null, matched: matched[0] ?? null, ...details };
  }

  /** Looks up several keys in the same list. The node sees how many there are, unless `exactly` hides that. */
  async getMany(keys: Iterable<Key> & object, options: GetManyOptions = {}): Promise<Lookups> {
    checkOptions(options, "exactly", "signal");
    const bytes = readKeys(keys);
    checkExactly(options.exactly, bytes.length);
    // The number of parts may become known while the call runs or waits.
    const timeoutMs = () => this.#timeoutMs ?? TIMEOUT_PER_PART_MS * this.#parts;
    const deadline = this.#endpoint.deadline(timeoutMs, options.signal);
    try {
      return await this.#queue.run(deadline, () => this.#read(bytes, options.exactly, deadline));
    } finally {
      deadline.release();
    }
  }

  async #read(keys: Uint8Array[], exactly: number | undefined, deadline: Deadline): Promise<Lookups> {
    const native = await Native.create();
    native.run("set_series", `${this.name}`);
    for (const publicKey of this.#publicKeys) native.run("add_public_key", publicKey);
    for (const key of keys) native.run("add_key", key);
    const call = { native, deadline, requests: new Requests(this.#endpoint, deadline, native) };
    for (let retries = 0; ; retries++) {
      const parts = await this.#chooseList(call);
      let queries: number;
      try {
        for (let part = 0; part < parts; part++) await this.#loadHint(call, part);
        queries = await sendQueries(call, exactly);
      } catch (error) {
        if (!(error instanceof SilhouetteError && error.reason === "ROUND_NOT_FOUND")) throw error;
        // The list was deleted meanwhile, or a mirror lags. No answer has been decrypted, so the keys play no part in the retry.
        await deadline.backOff(retries);
        continue;
      }
      return openAnswers(call, queries);
    }
  }

  /** Returns the number of parts of the list that the module has chosen. */
  async #chooseList(call: Call): Promise<number> {
    await this.#withDownload(
      call,
      () => this.#knownList !== undefined,
      async () => {
        await askForList(call, this.#knownList);
        this.#knownList = call.native.run("to_remember", this.#knownList);
      },
    );
    this.#parts = Number(call.native.text("parts"));
    this.#hints.splice(this.#parts);
    return this.#parts;
  }

  async #loadHint(call: Call, part: number): Promise<void> {
    const { native, requests, deadline } = call;
    const description = native.run("description", "", part).join();
    const cached = () => (this.#hints[part]?.description === description ? this.#hints[part].messages : undefined);
    // Preparing a large part for queries takes tens of milliseconds.
    if (part > 0) await deadline.yield();
    await this.#withDownload(
      call,
      () => cached() !== undefined,
      async () => {
        const messages = cached() ?? (await requests.stream("GetHint", native.run("hint_request", "", part)));
        for (const message of messages) native.run("add_hint", message, part);
        native.run("check_hint", "", part);
        this.#hints[part] = { description, messages };
      },
    );
  }

  /** Runs a step that downloads something unless it is cached. Only such downloads take turns. */
  async #withDownload({ deadline }: Call, isCached: () => boolean, step: () => Promise<void>): Promise<void> {
    const downloadUnlessCached = async (): Promise<boolean> => {
      if (isCached()) return false;
      await step();
      return true;
    };
    const hasRun = !isCached() && (await this.#downloads.run(deadline, downloadUnlessCached));
    if (!hasRun) await step();
  }
}

/** Sends the requests with which the module chooses a list; the rules are those of `ListChoice` in the crate `lists`. */
async function askForList({ native, requests, deadline }: Call, known: Uint8Array | undefined): Promise<void> {
  let next = native.text("begin_choice", known, Date.now());
  while (next !== "read") {
    try {
      const response = await requests.unary("GetShape", native.run("shape_request"), { mayRetry: next === "ask" });
      next = native.text("on_shape", response);
    } catch (error) {
      deadline.signal.throwIfAborted();
      next = error instanceof SilhouetteError ? native.text("on_failure", error.reason) : "fail";
      if (next === "fail") throw error;
    }
  }
}

/**
 * Sends the queries for all keys and dummies to every part, and returns their number. Each takes tens of milliseconds to make.
 * Requests go one at a time, since a server gives a lone query all its idle cores.
 */
async function sendQueries({ native, requests, deadline }: Call, exactly: number | undefined): Promise<number> {
  const queries = Number(native.text("begin_queries", "", exactly));
  for (let query = 0; query < queries; query++) {
    await deadline.yield();
    const request = native.run("add_query");
    if (request.length > 0) native.run("add_answers", await requests.unary("Query", request));
  }
  return queries;
}

/** Decrypts and checks the answers. No request, and no change of a cache, may follow. */
async function openAnswers({ native, requests, deadline }: Call, queries: number): Promise<Lookups> {
  for (let query = 0; query < queries; query++) {
    await deadline.yield();
    native.run("open_answer");
  }
  const hits = [...native.run("finish")];
  const [possiblyOld, verified, signedMs, round = ""] = native.text("list_details").split("\n");
  return {
    values: hits.map((isHit, index) => (isHit ? native.run("value", "", index) : null)),
    matched: hits.map((isHit, index) => (isHit ? native.text("matched", "", index) : null)),
    round,
    possiblyOld: possiblyOld === "true",
    verified: verified === "true",
    signedAt: signedMs ? new Date(Number(signedMs)) : null,
    bytesSent: requests.bytesSent,
    bytesReceived: requests.bytesReceived,
  };
}
