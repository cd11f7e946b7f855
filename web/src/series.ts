/** Looks keys up in the newest list of a series. */

import { checkExactly, checkOptions, invalidArgument, readKeys } from "./arguments.js";
import { isListGone, SilhouetteError } from "./error.js";
import { FieldReader, joinFields } from "./fields.js";
import { Files } from "./files.js";
import { Native } from "./native.js";
import { EarlyQueries, openAnswers, sendQueries } from "./queries.js";
import { readResults } from "./results.js";
import { type Call, type Endpoint, Requests } from "./transport.js";
import type { CallOptions, CheckedKeys, GetManyOptions, Key, Lookup, Lookups } from "./types.js";
import { allOf, type Deadline, Queue } from "./waiting.js";

/** The default time limit of a call. A first lookup in a full part moves 400 KB, which takes that long at 110 kbit/s. */
const TIMEOUT_PER_PART_MS = 30_000;

/** An instance of the module is not kept after more queries than this, or after a download, since its memory never shrinks. */
const MOST_QUERIES_OF_KEPT_INSTANCE = 256;

/** For this long after a failed request, no query is sent early. An overloaded server refuses `GetShape` to spare itself the queries. */
const CAUTION_AFTER_FAILURE_MS = 30_000;

/** How many of the lists that it has warned of a series remembers. Lagging servers may alternate between a few. */
const REMEMBERED_WARNINGS = 8;

/** What a series keeps of a list. */
interface KeptList {
  readonly identity: string;
  readonly parts: number;
  readonly hints: Files;
  readonly encodings: Files;
}

/** The list that a call has chosen. */
interface Choice {
  readonly list: KeptList;
  /** Whether the queries that the call has begun are for this list. */
  readonly keepsQueries: boolean;
}

/** What a call asks. */
interface Question {
  readonly keys: Uint8Array[];
  readonly exactly: number | undefined;
  /** Whether an invalid key fails the call. */
  readonly isStrict: boolean;
}

/**
 * A named list that its publisher replaces as a whole while clients read it. To check keys in a signed list:
 *
 * ```ts
 * const { results } = await client.series("blocklist", { publicKey }).check(["https://www.phishing.example/login"]);
 * ```
 */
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

  /** Use `client.series(name)`. */
  constructor(name: string, publicKeys: string[], endpoint: Endpoint, timeoutMs: number | undefined) {
    this.name = name;
    this.#publicKeys = publicKeys;
    this.#endpoint = endpoint;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Gives each key its own result, all from the same list: listed, unlisted or invalid. The node sees how many keys there are,
   * unless `exactly` hides that. The series needs a `publicKey`, so that the list is neither forged nor expired. A check
   * of no keys fails, unless `exactly` asks for lookups.
   */
  async check(keys: Iterable<Key> & object, options: GetManyOptions = {}): Promise<CheckedKeys> {
    if (this.#publicKeys.length === 0)
      throw invalidArgument("check needs client.series(name, { publicKey }); read an unsigned list with get");
    return this.#call(keys, options, { isStrict: false });
  }

  /** Returns whether the key is in the newest list. Otherwise it is like `get`. */
  async has(key: Key, options?: CallOptions): Promise<boolean> {
    return (await this.get(key, options)) !== null;
  }

  /**
   * Returns the key's value in the newest list, or `null` if it is not listed. The node does not learn the key. If the list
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

  /** Like `check`, but one invalid key fails the call. */
  async getMany(keys: Iterable<Key> & object, options: GetManyOptions = {}): Promise<Lookups> {
    const { results, ...details } = await this.#call(keys, options, { isStrict: true });
    const hits = results.map((result) => (result.verdict === "listed" ? result : undefined));
    return {
      values: hits.map((hit) => hit?.value ?? null),
      matched: hits.map((hit) => hit?.matched ?? null),
      ...details,
    };
  }

  async #call(keys: Iterable<Key>, options: GetManyOptions, { isStrict }: { isStrict: boolean }): Promise<CheckedKeys> {
    checkOptions(options, "exactly", "signal");
    const bytes = readKeys(keys);
    const { exactly, signal } = options;
    checkExactly(exactly, bytes.length);
    // The result would pass for that of a check that has found nothing.
    if (!isStrict && bytes.length === 0 && !exactly) {
      throw invalidArgument("there are no keys to check; to hide that from the server, pass { exactly }");
    }
    // The number of parts may become known while the call runs or waits.
    const timeoutMs = () => this.#timeoutMs ?? TIMEOUT_PER_PART_MS * (this.#kept?.parts ?? 1);
    const deadline = this.#endpoint.deadline(timeoutMs, signal);
    try {
      return await this.#endpoint.link.calls.run(deadline, () =>
        this.#read({ keys: bytes, exactly, isStrict }, deadline),
      );
    } finally {
      deadline.release();
    }
  }

  async #read({ keys, exactly, isStrict }: Question, deadline: Deadline): Promise<CheckedKeys> {
    const native = Native.takeIdle(this.#owner) ?? (await Native.create());
    const input = joinFields([`${this.name}`, ...this.#publicKeys, ...keys]);
    native.run("begin_call", input, this.#publicKeys.length, Number(isStrict));
    const call = { native, deadline, requests: new Requests(this.#endpoint, deadline, native) };
    const queries = await this.#fetch(call, exactly);
    // No request may follow, and nothing that is kept may depend on the answers.
    try {
      if (queries === undefined) return readResults(native.run("read_download"), "download", call.requests.traffic);
      return readResults(await openAnswers(call, queries), "queries", call.requests.traffic);
    } finally {
      if (queries !== undefined && queries <= MOST_QUERIES_OF_KEPT_INSTANCE) native.leaveIdle(this.#owner);
    }
  }

  /** Gives the module all that it needs from the server. Returns the number of queries, unless the list was downloaded. */
  async #fetch(call: Call, exactly: number | undefined): Promise<number | undefined> {
    for (let retries = 0; ; retries++) {
      const early = retries === 0 && this.#mayQueryEarly(call, exactly) ? new EarlyQueries(call) : undefined;
      const { list, keepsQueries } = await this.#chooseList(call);
      try {
        if (early && keepsQueries && !wouldDownload(call, list, exactly)) return await early.answered;
        await early?.abort();
        if (wouldDownload(call, list, exactly) && (await loadDownload(call, list.encodings))) return undefined;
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

  /** Whether the call's module has a recent list with its hints, and would query it. */
  #mayQueryEarly(call: Call, exactly: number | undefined): boolean {
    if (!this.#kept || performance.now() - this.#endpoint.failedAt < CAUTION_AFTER_FAILURE_MS) return false;
    const isRecent = call.native.text("allows_early_query", this.#knownList, Date.now()) === "true";
    return isRecent && !wouldDownload(call, this.#kept, exactly);
  }

  /** Lets the module choose a list, and returns what the series has of it. */
  async #chooseList(call: Call): Promise<Choice> {
    const choose = async (): Promise<Choice> => {
      await askForList(call, this.#knownList);
      const fields = new FieldReader(call.native.run("end_choice", this.#knownList));
      this.#knownList = fields.bytes();
      const [identity, parts] = [fields.bytes().join(), Number(fields.text())];
      if (this.#kept?.identity !== identity) {
        this.#kept = { identity, parts, hints: new Files("hint"), encodings: new Files("encoding") };
      }
      return { list: this.#kept, keepsQueries: fields.flag() };
    };
    if (this.#knownList) return choose();
    const chooseIfFirst = async () => (this.#knownList ? undefined : choose());
    return (await this.#firstChoice.run(call.deadline, chooseIfFirst)) ?? choose();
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

/** Fixes the number of lookups. Returns whether that justifies a download, or the series already has one. */
function wouldDownload({ native }: Call, { encodings }: KeptList, exactly: number | undefined): boolean {
  return native.text("plan", "", exactly) === "download" || encodings.areComplete;
}

/** Gives the module the whole list. Returns false if the server does not provide it. */
async function loadDownload(call: Call, encodings: Files): Promise<boolean> {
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
