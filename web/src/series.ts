/** Looks keys up in the newest list of a series. */

import { checkExactly, checkOptions, readKeys } from "./arguments.js";
import { isListGone, SilhouetteError } from "./error.js";
import { Files } from "./files.js";
import { Native } from "./native.js";
import { openAnswers, prepareQuery, sendQueries } from "./queries.js";
import { type Call, type Endpoint, Requests } from "./transport.js";
import type {
  CallOptions,
  CheckedKeys,
  GetManyOptions,
  Key,
  KeyResult,
  Lookup,
  LookupDetails,
  Lookups,
} from "./types.js";
import { allOf, type Deadline, Queue } from "./waiting.js";

/** The default time limit of a call. A first lookup in a full part moves 400 KB, which takes that long at 110 kbit/s. */
const TIMEOUT_PER_PART_MS = 30_000;

/** An instance of the module is not kept after more queries than this, or after a download, since its memory never shrinks. */
const MOST_QUERIES_OF_KEPT_INSTANCE = 256;

/** How many of the lists that it has warned of a series remembers. Lagging servers may alternate between a few. */
const REMEMBERED_WARNINGS = 8;

/** What a series keeps of a list. */
interface KeptList {
  readonly identity: string;
  readonly parts: number;
  readonly hints: Files;
  readonly encodings: Files;
}

/** Takes what a call returns from its module, which has the verdicts. */
type Finish<T> = (checked: CheckedKeys, native: Native) => T;

/** A list that is replaced as a whole while clients read it. */
export class Series {
  /** The name of the series. */
  readonly name: string;
  readonly #publicKeys: string[];
  /** Marks the instances of the module that this series has used. */
  readonly #owner = Symbol();
  readonly #endpoint: Endpoint;
  readonly #timeoutMs: number | undefined;
  /** One call at a time fetches the first manifest, which the others then find. If it fails or is aborted, the next one tries. */
  readonly #firstChoice = new Queue(1);
  /** What the module wants to remember of the list that was read last, including its manifest. */
  #knownList: Uint8Array | undefined;
  /** The files of that list. Those of its predecessor are dropped. */
  #kept: KeptList | undefined;
  #roundsWarnedOf: string[] = [];
  #hasWarnedOfLength = false;

  /** Use `client.series(name)`. */
  constructor(name: string, publicKeys: string[], endpoint: Endpoint, timeoutMs: number | undefined) {
    this.name = name;
    this.#publicKeys = publicKeys;
    this.#endpoint = endpoint;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Gives each key its own result, all from the same list: listed, unlisted or invalid. The node sees how many keys there are,
   * unless `exactly` hides that.
   */
  async check(keys: Iterable<Key> & object, options: GetManyOptions = {}): Promise<CheckedKeys> {
    return this.#call(keys, options, (checked) => checked);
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
    if (possiblyOld && !this.#roundsWarnedOf.includes(round)) {
      this.#roundsWarnedOf = [round, ...this.#roundsWarnedOf].slice(0, REMEMBERED_WARNINGS);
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

  /**
   * Like `check`, but one invalid key fails the call. A hash of another length than the list's counts as not listed, with one
   * warning on the console.
   */
  async getMany(keys: Iterable<Key> & object, options: GetManyOptions = {}): Promise<Lookups> {
    const { results, warning, ...details } = await this.#call(keys, options, (checked, native) => ({
      ...checked,
      warning: native.text("refuse_invalid_keys"),
    }));
    if (warning && !this.#hasWarnedOfLength) {
      this.#hasWarnedOfLength = true;
      console.warn(`${details.round}: ${warning}`);
    }
    const hits = results.map((result) => (result.verdict === "listed" ? result : undefined));
    return {
      values: hits.map((hit) => hit?.value ?? null),
      matched: hits.map((hit) => hit?.matched ?? null),
      ...details,
    };
  }

  async #call<T>(keys: Iterable<Key>, options: GetManyOptions, finish: Finish<T>): Promise<T> {
    checkOptions(options, "exactly", "signal");
    const bytes = readKeys(keys);
    const { exactly, signal } = options;
    checkExactly(exactly, bytes.length);
    // The number of parts may become known while the call runs or waits.
    const timeoutMs = () => this.#timeoutMs ?? TIMEOUT_PER_PART_MS * (this.#kept?.parts ?? 1);
    const deadline = this.#endpoint.deadline(timeoutMs, signal);
    try {
      return await this.#endpoint.link.calls.run(deadline, () => this.#read(bytes, exactly, deadline, finish));
    } finally {
      deadline.release();
    }
  }

  async #read<T>(keys: Uint8Array[], exactly: number | undefined, deadline: Deadline, finish: Finish<T>): Promise<T> {
    const native = Native.takeIdle(this.#owner) ?? (await this.#createNative());
    for (const key of keys) native.run("add_key", key);
    const call = { native, deadline, requests: new Requests(this.#endpoint, deadline, native) };
    const queries = await this.#fetch(call, exactly);
    // No request may follow, and nothing that is kept may depend on the answers.
    try {
      if (queries === undefined) native.run("read_download");
      else await openAnswers(call, queries);
      const results = keys.map((_, index) => readResult(native, index));
      return finish({ results, ...readDetails(call, queries === undefined ? "download" : "queries") }, native);
    } finally {
      if (queries !== undefined && queries <= MOST_QUERIES_OF_KEPT_INSTANCE) native.leaveIdle(this.#owner);
    }
  }

  async #createNative(): Promise<Native> {
    const native = await Native.create();
    native.run("set_series", `${this.name}`);
    for (const publicKey of this.#publicKeys) native.run("add_public_key", publicKey);
    return native;
  }

  /** Gives the module all that it needs from the server. Returns the number of queries, unless the list was downloaded. */
  async #fetch(call: Call, exactly: number | undefined): Promise<number | undefined> {
    for (let retries = 0; ; retries++) {
      const [list] = await Promise.all([this.#chooseList(call), prepareQuery(call)]);
      try {
        if (await loadDownload(call, list.encodings, exactly)) return undefined;
        // Only decrypting needs the hints.
        const [, queries] = await allOf([list.hints.load(call), sendQueries(call)]);
        return queries;
      } catch (error) {
        if (!isListGone(error)) throw error;
        // The list was deleted meanwhile, or a mirror lags. No answer has been decrypted, so the keys play no part in the retry.
        await call.deadline.backOff(retries);
      }
    }
  }

  /** Lets the module choose a list, and returns what the series has of it. */
  async #chooseList(call: Call): Promise<KeptList> {
    const { native, deadline } = call;
    const choose = async (): Promise<void> => {
      await askForList(call, this.#knownList);
      this.#knownList = native.run("to_remember", this.#knownList);
    };
    const chooseIfFirst = async (): Promise<boolean> => {
      if (this.#knownList) return false;
      await choose();
      return true;
    };
    const hasChosen = !this.#knownList && (await this.#firstChoice.run(deadline, chooseIfFirst));
    if (!hasChosen) await choose();

    const identity = native.run("list_identity").join();
    if (this.#kept?.identity !== identity) {
      const parts = Number(native.text("parts"));
      this.#kept = { identity, parts, hints: new Files("hint"), encodings: new Files("encoding") };
    }
    return this.#kept;
  }
}

/** Sends the requests with which the module chooses a list; the rules are those of `ListChoice` in the crate `lists`. */
async function askForList({ native, requests, deadline }: Call, known: Uint8Array | undefined): Promise<void> {
  let next = native.text("begin_choice", known, Date.now());
  while (next !== "read") {
    try {
      const retry = next === "ask" ? "until the timeout" : "never";
      const response = await requests.unary("GetShape", native.run("shape_request"), retry);
      next = native.text("on_shape", response);
    } catch (error) {
      deadline.signal.throwIfAborted();
      next = error instanceof SilhouetteError ? native.text("on_failure", error.reason) : "fail";
      if (next === "fail") throw error;
    }
  }
}

/** Gives the module the whole list, if the series has it or this call justifies its download. Returns whether it did. */
async function loadDownload(call: Call, encodings: Files, exactly: number | undefined): Promise<boolean> {
  if (call.native.text("plan", "", exactly) !== "download" && !encodings.areComplete) return false;
  try {
    await encodings.load(call);
    return true;
  } catch (error) {
    call.deadline.signal.throwIfAborted();
    if (!(error instanceof SilhouetteError) || ["INCONSISTENT", "ROUND_NOT_FOUND"].includes(error.reason)) throw error;
    // The server refuses or is busy, or it or a proxy lacks the route. If it is down, the queries will say so.
    return false;
  }
}

function readResult(native: Native, index: number): KeyResult {
  const verdict = native.text("verdict", "", index);
  if (verdict === "unlisted") return { verdict };
  if (verdict !== "listed") return { verdict: "invalid", problem: native.text("problem", "", index) };
  return { verdict, matched: native.text("matched", "", index), value: native.run("value", "", index) };
}

function readDetails({ native, requests }: Call, method: LookupDetails["method"]): LookupDetails {
  const [possiblyOld, verified, signedMs, round = ""] = native.text("list_details").split("\n");
  return {
    round,
    possiblyOld: possiblyOld === "true",
    verified: verified === "true",
    signedAt: signedMs ? new Date(Number(signedMs)) : null,
    method,
    bytesSent: requests.bytesSent,
    bytesReceived: requests.bytesReceived,
  };
}
