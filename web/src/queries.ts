/** Sends the queries of a call, and decrypts their answers. The page can run between any two, which take milliseconds each. */

import type { Call } from "./transport.js";
import { allOf } from "./waiting.js";

/**
 * The size of the first request with queries, and of the largest. A server waits only 30 seconds for a request to arrive, so the
 * size doubles while answers are quick, and halves when they are slow.
 */
const REQUEST_BYTES = { first: 1 << 16, most: 1 << 20 };
const QUICK_ANSWER_MS = 1_000;
const SLOW_ANSWER_MS = 4_000;

/** The queries for the last call's list, which are on their way while the server is asked which list is current. */
export class EarlyQueries {
  /** Their number, once all are answered. */
  readonly answered: Promise<number>;
  readonly #ended: Promise<unknown>;
  readonly #abort: () => void;

  constructor({ native, requests }: Call) {
    const own = requests.branch();
    this.#abort = own.deadline.release;
    this.answered = sendQueries({ native, ...own });
    this.#ended = this.answered.then(this.#abort, this.#abort);
  }

  /** Gives them up, and waits until they no longer use the module. */
  async abort(): Promise<void> {
    this.#abort();
    await this.#ended;
  }
}

/**
 * Sends the queries for all keys and dummies, and returns their number. This needs no hint. The parts of a list are one target if
 * they share queries, and otherwise one each.
 */
export async function sendQueries(call: Call): Promise<number> {
  const counts = call.native.text("begin_queries").split(" ").map(Number);
  await allOf(counts.map((count, target) => sendToTarget(call, target, count)));
  return counts.reduce((sum, count) => sum + count);
}

/** A target gets one request at a time, since a server gives a lone query all its idle cores. */
async function sendToTarget(call: Call, target: number, queries: number): Promise<void> {
  let requestBytes = REQUEST_BYTES.first;
  for (let query = 0; query < queries; query++) {
    await call.deadline.yield();
    const request = call.native.run("add_query", "", target, requestBytes);
    if (request.length === 0) continue;
    const begun = performance.now();
    call.native.run("add_answers", await call.requests.unary("Query", request), target);
    const elapsedMs = performance.now() - begun;
    if (elapsedMs < QUICK_ANSWER_MS) requestBytes = Math.min(2 * requestBytes, REQUEST_BYTES.most);
    if (elapsedMs > SLOW_ANSWER_MS) requestBytes = Math.max(requestBytes / 2, REQUEST_BYTES.first);
  }
}

/** Decrypts and checks the answers to this many queries, and returns the encoded results. */
export async function openAnswers({ native, deadline }: Call, queries: number): Promise<Uint8Array> {
  for (let query = 0; query < queries; query++) {
    if (query > 0) await deadline.yield();
    native.run("open_answers");
  }
  return native.run("finish_queries");
}
