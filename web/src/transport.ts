/** Calls a node by gRPC-Web: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-WEB.md */

import { SilhouetteError } from "./error.js";
import { fromBase64, Native } from "./native.js";

/** A frame begins with one byte of flags and four of length. */
const HEADER_BYTES = 5;
const TRAILERS_FLAG = 0x80;
/** The codes RESOURCE_EXHAUSTED and UNAVAILABLE, with which a node asks for a retry. */
const TEMPORARY_CODES = ["8", "14"];
const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 2_000;

/** How to reach a node. */
export interface Endpoint {
  readonly url: URL;
  readonly token: string | undefined;
  readonly fetch: typeof fetch;
}

/** Makes the calls of one lookup, which share a time limit, and counts their bytes. */
export class Calls {
  bytesSent = 0;
  bytesReceived = 0;
  readonly #endpoint: Endpoint;
  readonly #deadline: AbortSignal;

  constructor(endpoint: Endpoint, deadline: AbortSignal) {
    this.#endpoint = endpoint;
    this.#deadline = deadline;
  }

  /** Calls a method that answers with one message. */
  async unary(method: string, request: Uint8Array, { mayRetry } = { mayRetry: true }): Promise<Uint8Array> {
    const [message] = await this.stream(method, request, { mayRetry });
    if (!message) throw new SilhouetteError("INCONSISTENT", `the response to ${method} is empty`);
    return message;
  }

  /** Calls a method, and returns its messages. A retry sends the same bytes, so that no secret serves two queries. */
  async stream(method: string, request: Uint8Array, { mayRetry } = { mayRetry: true }): Promise<Uint8Array[]> {
    for (let pause = FIRST_PAUSE_MS; ; pause = Math.min(2 * pause, LONGEST_PAUSE_MS)) {
      const { messages, status } = await this.#post(method, request);
      const code = status.get("grpc-status");
      if (code === "0") return messages;
      if (code === null) throw this.#foreign("its response has no gRPC status");
      const refusal = await readRefusal(status);
      if (!mayRetry || !TEMPORARY_CODES.includes(code)) throw refusal;
      await new Promise((resolve) => setTimeout(resolve, pause * (1 - Math.random() / 2)));
      if (this.#deadline.aborted) throw refusal;
    }
  }

  async #post(method: string, request: Uint8Array): Promise<{ messages: Uint8Array[]; status: Headers }> {
    const { url, token, fetch } = this.#endpoint;
    const headers = new Headers({ "content-type": "application/grpc-web+proto", "x-grpc-web": "1" });
    if (token !== undefined) headers.set("authorization", `Bearer ${token}`);
    const body = frame(request);
    let response: Response;
    let bytes: Uint8Array;
    try {
      const path = new URL(`silhouette.v1.Retrieval/${method}`, url);
      // Cookies would tie a visitor's lookups together.
      response = await fetch(path, { method: "POST", headers, body, credentials: "omit", signal: this.#deadline });
      bytes = new Uint8Array(await response.arrayBuffer());
    } catch (cause) {
      if (this.#deadline.aborted) throw new SilhouetteError("TIMED_OUT", `${url} did not answer in time`, { cause });
      // A browser does not tell a page which of these it was.
      const advice = "is that the node's --web-addr, and is this page's origin in its --web-origins?";
      throw new SilhouetteError("UNREACHABLE", `cannot reach ${url}; ${advice}`, { cause });
    }
    this.bytesSent += body.length;
    this.bytesReceived += bytes.length;
    if (!response.ok || !response.headers.get("content-type")?.startsWith("application/grpc")) {
      throw this.#foreign(`it answered with HTTP status ${response.status}`);
    }
    const { messages, trailers } = unframe(bytes);
    // A refusal without messages has its status in the headers.
    return { messages, status: trailers ?? response.headers };
  }

  #foreign(problem: string): SilhouetteError {
    return new SilhouetteError("FOREIGN", `${this.#endpoint.url} does not act as a node's --web-addr: ${problem}`);
  }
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

async function readRefusal(status: Headers): Promise<SilhouetteError> {
  const native = await Native.create();
  try {
    const reason = native.text("reason", fromBase64(status.get("grpc-status-details-bin") ?? ""));
    const message = decodeURIComponent(status.get("grpc-message") ?? `gRPC status ${status.get("grpc-status")}`);
    return new SilhouetteError(reason || "FOREIGN", message);
  } catch (cause) {
    return new SilhouetteError("FOREIGN", "the node's refusal is malformed", { cause });
  }
}
