/** Calls a node by gRPC-Web, and repeats requests that fail. */

import { explainNetworkError, explainResponse } from "./advice.js";
import { SilhouetteError } from "./error.js";
import { FrameReader, frame } from "./frames.js";
import { Link } from "./link.js";
import { fromBase64, type Native } from "./native.js";
import { type Outcome, Race, type TemporaryFailure } from "./race.js";
import { Deadline, Queue } from "./waiting.js";

/** The headers of gRPC-Web. Across origins, a browser first asks whether it may send them, which takes a round trip. */
const STANDARD_HEADERS = { "content-type": "application/grpc-web+proto", "x-grpc-web": "1" };
/** The same body with this header is a "simple request", which needs no such preflight. */
const SIMPLE_HEADERS = { "content-type": "text/plain" };

/** The codes RESOURCE_EXHAUSTED and UNAVAILABLE, with which a node asks for a retry. */
const TEMPORARY_CODES = ["8", "14"];
/** The HTTP statuses of a proxy that limits rates, or that cannot reach one of its servers. */
const TEMPORARY_STATUSES = [429, 502, 503, 504];
const REDIRECT_STATUSES = [301, 302, 303, 307, 308];
/**
 * How many network errors end a request while the server has never answered this client. A page cannot tell a proxy's refusal
 * from a wrong URL or origin, and those should not take the whole timeout to show. But if one of two servers behind a proxy is
 * dead, a request and its preflight must each reach the other: 7 attempts fail one visitor in 16, and 20 one in 50,000.
 */
const FIRST_CONTACT_ATTEMPTS = 20;
/** Their pauses double only this often, so that all of them take about five seconds. */
const FIRST_CONTACT_DOUBLINGS = 2;
/** Enough to get past a dead server behind a proxy, and too few to delay a call that has another way. */
const BRIEF_ATTEMPTS = 3;

/** A node, mirror or proxy: how to reach it, and how that went so far. */
export class Endpoint {
  readonly link: Link;
  hasAnswered = false;
  #redirects = false;
  /** The last temporary failure, unless an answer has arrived since. */
  failure: SilhouetteError | undefined;
  /** When the last one happened, whatever has arrived since. */
  failedAt = -Infinity;

  constructor(
    readonly url: URL,
    readonly token: string | undefined,
    readonly fetch: typeof globalThis.fetch,
  ) {
    this.link = Link.to(url);
  }

  /**
   * Sends a request. A redirect can turn it into a GET, whose cached response would let the server recognise this browser even
   * after a restart. So redirects are followed only without the cache. Always doing without it would repeat every preflight.
   */
  async send(method: string, request: RequestInit & { body: Uint8Array<ArrayBuffer> }): Promise<Response> {
    const { fetch } = this;
    const url = new URL(`silhouette.v1.Retrieval/${method}`, this.url);
    if (!this.#redirects) {
      const response = await fetch(url, { ...request, redirect: "manual" });
      if (response.type !== "opaqueredirect" && !REDIRECT_STATUSES.includes(response.status)) return response;
      response.body?.cancel?.().catch(() => {});
      this.#redirects = true;
    }
    return fetch(url, { ...request, cache: "no-store" });
  }

  noteAnswer(): void {
    this.hasAnswered = true;
    this.failure = undefined;
  }

  /** Starts the clock of a call. If its time runs out while requests are failing, their error says more than a timeout. */
  deadline(timeoutMs: () => number, signal: AbortSignal | undefined): Deadline {
    const earlier = this.failure;
    const timeoutError = (): Error => {
      if (this.failure && this.failure !== earlier) return this.failure;
      const advice = "check that the server is up, or raise timeoutMs if the network is slow or the keys are many";
      return new SilhouetteError("TIMED_OUT", `${this.url} did not answer within ${timeoutMs()} ms; ${advice}`);
    };
    return new Deadline(timeoutMs, signal, timeoutError);
  }
}

/** What the steps of one call share. */
export interface Call {
  readonly native: Native;
  readonly requests: Requests;
  readonly deadline: Deadline;
}

/** For how long a request is repeated after temporary failures. */
type Retry = "until the timeout" | "briefly" | "never";

/** A request, and what becomes of its response. */
interface Exchange {
  readonly method: string;
  readonly retry: Retry;
  /** The message for the next attempt. It is empty if nothing is left to ask for. */
  readonly request: () => Uint8Array;
  /** Takes a message of the response, and returns whether the next attempt would ask for less. */
  readonly onMessage: (message: Uint8Array) => boolean;
  /** Whether an attempt that is under way goes on for a while after the call has ended. */
  readonly outlivesCall: boolean;
}

/** The bytes in the bodies of a call's requests and responses. */
export interface Traffic {
  bytesSent: number;
  bytesReceived: number;
}

/** Sends the requests of one call, and counts their bytes. */
export class Requests {
  traffic: Traffic = { bytesSent: 0, bytesReceived: 0 };
  readonly #endpoint: Endpoint;
  readonly #deadline: Deadline;
  readonly #native: Native;
  /** Requests are repeated one at a time. They may have failed because they shared a slow link. */
  readonly #repetitions = new Queue(1);

  constructor(endpoint: Endpoint, deadline: Deadline, native: Native) {
    this.#endpoint = endpoint;
    this.#deadline = deadline;
    this.#native = native;
  }

  /** Requests that belong to this call and end with it, but can also be ended earlier. */
  branch(): Omit<Call, "native"> {
    const deadline = this.#endpoint.deadline(() => this.#deadline.timeoutMs, this.#deadline.signal);
    const requests = new Requests(this.#endpoint, deadline, this.#native);
    requests.traffic = this.traffic;
    return { requests, deadline };
  }

  /** Calls a method that answers with one message. Every attempt sends the same bytes, so that no secret serves two queries. */
  async unary(method: string, request: Uint8Array, retry: Retry = "until the timeout"): Promise<Uint8Array> {
    let response: Uint8Array | undefined;
    const onMessage = (message: Uint8Array): boolean => {
      response = message;
      return false;
    };
    await this.send({ method, retry, request: () => request, onMessage, outlivesCall: false });
    if (!response) throw new SilhouetteError("INCONSISTENT", `the response to ${method} is empty`);
    return response;
  }

  /** Sends a request until it is answered in full. */
  async send(exchange: Exchange): Promise<void> {
    const { retry } = exchange;
    let retries = 0;
    const onMessage = (message: Uint8Array): boolean => {
      const hasProgressed = exchange.onMessage(message);
      if (hasProgressed) retries = 0;
      return hasProgressed;
    };
    const race = (): Promise<Outcome> => this.#race({ ...exchange, onMessage });
    for (; ; retries++) {
      const outcome = await (retries === 0 ? race() : this.#repetitions.run(this.#deadline, race));
      if (outcome === "answered") return;
      const { error, afterMs } = outcome;
      this.#endpoint.failure = error;
      this.#endpoint.failedAt = performance.now();
      if (retry === "never" || afterMs > this.#deadline.remainingMs) throw error;
      if (retry === "briefly" && (afterMs > 0 || retries + 1 >= BRIEF_ATTEMPTS)) throw error;
      const isFirstContact = !this.#endpoint.hasAnswered && error.reason === "UNREACHABLE";
      if (isFirstContact && retries + 1 >= FIRST_CONTACT_ATTEMPTS) throw error;
      await this.#deadline.backOff(isFirstContact ? Math.min(retries, FIRST_CONTACT_DOUBLINGS) : retries, afterMs);
    }
  }

  #race(exchange: Exchange): Promise<Outcome> {
    const { link, url } = this.#endpoint;
    const giveUp = () => ({ error: new SilhouetteError("TIMED_OUT", `${url} did not answer`), afterMs: 0 });
    return Race.run(link, this.#deadline, {
      bytes: exchange.request().length,
      attempt: (signal, onAnswer) => this.#post(exchange, signal, onAnswer),
      silenceFailure: exchange.retry === "never" ? giveUp() : undefined,
      outlivesCall: exchange.outlivesCall,
    });
  }

  /** Sends a request once. Throws if a retry would not help. */
  async #post(exchange: Exchange, signal: AbortSignal, onAnswer: () => void): Promise<Outcome> {
    const { method, request, onMessage } = exchange;
    const message = request();
    if (message.length === 0) return "answered";
    const { token, link } = this.#endpoint;
    const isSimple = token === undefined && link.takesSimpleRequests;
    const headers = new Headers(isSimple ? SIMPLE_HEADERS : STANDARD_HEADERS);
    if (token !== undefined) headers.set("authorization", `Bearer ${token}`);
    const body = frame(message);
    this.traffic.bytesSent += body.length;
    let response: Response;
    try {
      response = await this.#endpoint.send(method, {
        method: "POST",
        headers,
        body,
        // Cookies would tie a visitor's lookups together, and the page's address may contain the key.
        credentials: "omit",
        referrerPolicy: "strict-origin",
        signal,
      });
    } catch (cause) {
      // This is also how a page sees a refusal without CORS headers.
      if (isSimple && !signal.aborted) link.takesSimpleRequests = false;
      return this.#onNetworkError(cause);
    }
    if (isSimple && mayRefuseSimpleRequest(response)) {
      link.takesSimpleRequests = false;
      if (!TEMPORARY_STATUSES.includes(response.status)) {
        response.body?.cancel?.().catch(() => {});
        return this.#post(exchange, signal, onAnswer);
      }
    }
    const isGrpc = response.ok && response.headers.get("content-type")?.startsWith("application/grpc");
    const frames = new FrameReader();
    for await (const chunk of readBody(response)) {
      // The caller's own `fetch` may ignore the signal.
      signal.throwIfAborted();
      if ("cause" in chunk) return this.#onNetworkError(chunk.cause);
      this.traffic.bytesReceived += chunk.length;
      if (!isGrpc) continue;
      const messages = frames.add(chunk);
      if (!frames.hasMessage) continue;
      this.#endpoint.noteAnswer();
      onAnswer();
      for (const message of messages) onMessage(message);
    }
    return isGrpc ? this.#onStatus(frames.trailers ?? response.headers) : this.#onHttpError(response);
  }

  /** The status is in the trailers, or in the headers of a refusal without messages. */
  #onStatus(status: Headers): Outcome {
    const code = status.get("grpc-status");
    if (code === null) throw this.#foreign("does not act as a node's --web-addr: its response has no gRPC status");
    this.#endpoint.noteAnswer();
    if (code === "0") return "answered";
    const error = this.#readRefusal(status);
    if (!TEMPORARY_CODES.includes(code)) throw error;
    // An overloaded server says how long to stay away.
    return { error, afterMs: Math.max(Number(status.get("grpc-retry-pushback-ms")) || 0, 0) };
  }

  #onNetworkError(cause: unknown): TemporaryFailure {
    const { url, hasAnswered } = this.#endpoint;
    const message = `cannot reach ${url}${explainNetworkError(cause, hasAnswered)}`;
    return { error: new SilhouetteError("UNREACHABLE", message, { cause }), afterMs: 0 };
  }

  #onHttpError(response: Response): TemporaryFailure {
    const error = this.#foreign(explainResponse(response));
    if (!TEMPORARY_STATUSES.includes(response.status)) throw error;
    return { error, afterMs: retryAfterMs(response.headers) };
  }

  #readRefusal(status: Headers): SilhouetteError {
    try {
      const reason = this.#native.text("reason", fromBase64(status.get("grpc-status-details-bin") ?? ""));
      const message = decodeURIComponent(status.get("grpc-message") ?? `gRPC status ${status.get("grpc-status")}`);
      return new SilhouetteError(reason || "FOREIGN", message);
    } catch (cause) {
      return new SilhouetteError("FOREIGN", "the node's refusal is malformed", { cause });
    }
  }

  #foreign(problem: string): SilhouetteError {
    return new SilhouetteError("FOREIGN", `${this.#endpoint.url} ${problem}`);
  }
}

/** Whether the response could be due to the request's content type. Proxies refuse it in many ways. */
function mayRefuseSimpleRequest({ status, headers }: Response): boolean {
  return status !== 429 && !headers.get("content-type")?.startsWith("application/grpc-web");
}

/** The wait that a header `Retry-After` asks for, which is a number of seconds or a date; otherwise 0. */
function retryAfterMs(headers: Headers): number {
  const text = headers.get("retry-after") ?? "";
  const waitMs = /^[\d.]+$/.test(text) ? 1000 * Number(text) : Date.parse(text) - Date.now();
  return Math.max(waitMs || 0, 0);
}

/** The bytes of a body as they arrive, and at the end the cause if it breaks off. */
async function* readBody(response: Response): AsyncGenerator<Uint8Array | { cause: unknown }> {
  try {
    // The caller's own `fetch` may have another kind of stream.
    const reader = response.body?.getReader?.();
    if (!reader) return yield new Uint8Array(await response.arrayBuffer());
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) yield chunk.value;
  } catch (cause) {
    yield { cause };
  }
}
