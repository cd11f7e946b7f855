/** Calls a node by gRPC-Web: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-WEB.md */

import { SilhouetteError } from "./error.js";
import { fromBase64, type Native } from "./native.js";
import { Deadline } from "./waiting.js";

/** A frame begins with one byte of flags and four of length. */
const HEADER_BYTES = 5;
const TRAILERS_FLAG = 0x80;
/** The codes RESOURCE_EXHAUSTED and UNAVAILABLE, with which a node asks for a retry. */
const TEMPORARY_CODES = ["8", "14"];
/** The HTTP statuses of a proxy that limits rates, or that cannot reach one of its servers. */
const TEMPORARY_STATUSES = [429, 502, 503, 504];
/**
 * How many network errors end a request while the server has never answered this client. A page cannot tell a proxy's refusal
 * from a wrong URL or origin, and those should not take the whole timeout to show. But if one of two servers behind a proxy is
 * dead, a request and its preflight must each reach the other: 7 attempts fail one visitor in 16, and 20 one in 50,000.
 */
const FIRST_CONTACT_ATTEMPTS = 20;
/** Their pauses double only this often, so that all of them take about five seconds. */
const FIRST_CONTACT_DOUBLINGS = 2;

/** A node, mirror or proxy: how to reach it, and how that went so far. */
export class Endpoint {
  hasAnswered = false;
  /** The last temporary failure, unless an answer has arrived since. */
  failure: SilhouetteError | undefined;

  constructor(
    readonly url: URL,
    readonly token: string | undefined,
    readonly fetch: typeof globalThis.fetch,
  ) {}

  /** Starts the clock of a call. If its time runs out while requests are failing, their error says more than a timeout. */
  deadline(timeoutMs: () => number, signal: AbortSignal | undefined): Deadline {
    const earlier = this.failure;
    const timeoutError = (): Error => {
      if (this.failure && this.failure !== earlier) return this.failure;
      const advice = "raise timeoutMs if the network is slow or the keys are many";
      return new SilhouetteError("TIMED_OUT", `${this.url} did not answer within ${timeoutMs()} ms; ${advice}`);
    };
    return new Deadline(timeoutMs, signal, timeoutError);
  }
}

/** A request has failed, and the same one may succeed after `afterMs`. */
interface TemporaryFailure {
  readonly error: SilhouetteError;
  readonly afterMs: number;
}

/** Sends the requests of one call, and counts their bytes. */
export class Requests {
  bytesSent = 0;
  bytesReceived = 0;
  readonly #endpoint: Endpoint;
  readonly #deadline: Deadline;
  readonly #native: Native;

  constructor(endpoint: Endpoint, deadline: Deadline, native: Native) {
    this.#endpoint = endpoint;
    this.#deadline = deadline;
    this.#native = native;
  }

  /** Calls a method that answers with one message. */
  async unary(method: string, request: Uint8Array, { mayRetry } = { mayRetry: true }): Promise<Uint8Array> {
    const [message] = await this.stream(method, request, { mayRetry });
    if (!message) throw new SilhouetteError("INCONSISTENT", `the response to ${method} is empty`);
    return message;
  }

  /** Calls a method, and returns its messages. A retry sends the same bytes, so that no secret serves two queries. */
  async stream(method: string, request: Uint8Array, { mayRetry } = { mayRetry: true }): Promise<Uint8Array[]> {
    const body = frame(request);
    for (let retries = 0; ; retries++) {
      this.#deadline.signal.throwIfAborted();
      // The caller's own `fetch` may ignore the signal.
      const outcome = await this.#deadline.wait(this.#post(method, body));
      if (Array.isArray(outcome)) return outcome;
      this.#endpoint.failure = outcome.error;
      if (!mayRetry || outcome.afterMs > this.#deadline.remainingMs) throw outcome.error;
      const isFirstContact = !this.#endpoint.hasAnswered && outcome.error.reason === "UNREACHABLE";
      if (isFirstContact && retries + 1 >= FIRST_CONTACT_ATTEMPTS) throw outcome.error;
      const doublings = isFirstContact ? Math.min(retries, FIRST_CONTACT_DOUBLINGS) : retries;
      await this.#deadline.backOff(doublings, outcome.afterMs);
    }
  }

  /** Sends a request once. Throws if a retry would not help. */
  async #post(method: string, body: Uint8Array<ArrayBuffer>): Promise<Uint8Array[] | TemporaryFailure> {
    const { url, token, fetch } = this.#endpoint;
    const headers = new Headers({ "content-type": "application/grpc-web+proto", "x-grpc-web": "1" });
    if (token !== undefined) headers.set("authorization", `Bearer ${token}`);
    let response: Response;
    let bytes: Uint8Array;
    this.bytesSent += body.length;
    try {
      response = await fetch(new URL(`silhouette.v1.Retrieval/${method}`, url), {
        method: "POST",
        headers,
        body,
        // Cookies would tie a visitor's lookups together, and the page's address may contain the key.
        credentials: "omit",
        referrerPolicy: "strict-origin",
        signal: this.#deadline.signal,
      });
      bytes = new Uint8Array(await response.arrayBuffer());
    } catch (cause) {
      return this.#onNetworkError(cause);
    }
    this.bytesReceived += bytes.length;
    if (!response.ok || !response.headers.get("content-type")?.startsWith("application/grpc")) {
      return this.#onHttpError(response);
    }
    const { messages, trailers } = unframe(bytes);
    // A refusal without messages has its status in the headers.
    const status = trailers ?? response.headers;
    const code = status.get("grpc-status");
    if (code === null) throw this.#foreign("does not act as a node's --web-addr: its response has no gRPC status");
    this.#endpoint.hasAnswered = true;
    this.#endpoint.failure = undefined;
    if (code === "0") return messages;
    const error = this.#readRefusal(status);
    if (!TEMPORARY_CODES.includes(code)) throw error;
    // An overloaded server says how long to stay away.
    return { error, afterMs: Math.max(Number(status.get("grpc-retry-pushback-ms")) || 0, 0) };
  }

  /** A browser does not tell a page why a request failed, nor the status of a response without CORS headers. */
  #onNetworkError(cause: unknown): TemporaryFailure {
    const { url, hasAnswered } = this.#endpoint;
    const advice = hasAnswered
      ? "it has answered before, so the network or the server is down, or a proxy refuses without CORS headers"
      : `check that it is a node's --web-addr, that its --web-origins has ${pageOrigin()}, and that any content ` +
        "security policy allows it in connect-src";
    return { error: new SilhouetteError("UNREACHABLE", `cannot reach ${url}; ${advice}`, { cause }), afterMs: 0 };
  }

  #onHttpError({ status, headers }: Response): TemporaryFailure {
    const answered = `answered with HTTP status ${status}`;
    if (TEMPORARY_STATUSES.includes(status)) {
      const advice = status === 429 ? "look up less often, or raise the proxy's limit" : "check the servers behind it";
      return { error: this.#foreign(`${answered}; try again later, and ${advice}`), afterMs: retryAfterMs(headers) };
    }
    // Extensions, and pages that share the origin of a proxy, get to see the node's refusal.
    if (status === 403) throw this.#foreign(`${answered}; add ${pageOrigin()} to the node's --web-origins`);
    throw this.#foreign(`does not act as a node's --web-addr: it ${answered}`);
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

function pageOrigin(): string {
  return globalThis.location?.origin ?? "the page's origin";
}

/** The wait that a header `Retry-After` asks for, which is a number of seconds or a date; otherwise 0. */
function retryAfterMs(headers: Headers): number {
  const text = headers.get("retry-after") ?? "";
  const waitMs = /^[\d.]+$/.test(text) ? 1000 * Number(text) : Date.parse(text) - Date.now();
  return Math.max(waitMs || 0, 0);
}

function frame(message: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(HEADER_BYTES + message.length);
  new DataView(bytes.buffer).setUint32(1, message.length);
  bytes.set(message, HEADER_BYTES);
  return bytes;
}

function unframe(bytes: Uint8Array): { messages: Uint8Array[]; trailers?: Headers } {
  const view = new DataView(bytes.buffer);
  const messages: Uint8Array[] = [];
  for (let start = 0; start + HEADER_BYTES <= bytes.length; ) {
    const end = start + HEADER_BYTES + view.getUint32(start + 1);
    const content = bytes.subarray(start + HEADER_BYTES, end);
    if (view.getUint8(start) & TRAILERS_FLAG) {
      const fields = new TextDecoder().decode(content).matchAll(/^([\w-]+):([ -~]*)/gm);
      return { messages, trailers: new Headers([...fields].map(([, name = "", value = ""]) => [name, value])) };
    }
    messages.push(content);
    start = end;
  }
  return { messages };
}
