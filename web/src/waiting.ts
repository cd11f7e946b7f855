/** The ways in which a lookup waits. Each of them ends when the caller aborts, or when the time is up. */

import { isListGone } from "./error.js";

/** Browsers and Node.js run a timer with a longer delay at once. */
export const LONGEST_TIMER_MS = 2 ** 31 - 1;
const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 2_000;

/** The time limit of one call, together with its caller's signal. */
export class Deadline {
  readonly #controller = new AbortController();
  /** Its reason is the error with which the call fails. */
  readonly signal = this.#controller.signal;
  readonly #begun = performance.now();
  readonly #timeoutMs: () => number;
  /** Ends what a failed call has left running, and removes the timer and the listener, which would hold a process or memory. */
  readonly release: () => void;

  /** `timeoutMs` counts from now, and may grow while the call runs. */
  constructor(timeoutMs: () => number, caller: AbortSignal | undefined, timeoutError: () => Error) {
    caller?.throwIfAborted();
    const abort = (): void => this.#controller.abort(caller?.reason);
    caller?.addEventListener("abort", abort);
    this.#timeoutMs = timeoutMs;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const setTimer = (limitMs: number): void => {
      const expire = () => (timeoutMs() > limitMs ? setTimer(timeoutMs()) : this.#controller.abort(timeoutError()));
      timer = setTimeout(expire, Math.min(this.remainingMs, LONGEST_TIMER_MS));
    };
    setTimer(timeoutMs());
    this.release = () => {
      clearTimeout(timer);
      caller?.removeEventListener("abort", abort);
      this.#controller.abort("the call has ended");
    };
  }

  get timeoutMs(): number {
    return this.#timeoutMs();
  }

  get remainingMs(): number {
    return this.timeoutMs - (performance.now() - this.#begun);
  }

  /** Waits for the promise, but no longer than the call may. */
  wait<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(this.signal.reason);
      if (this.signal.aborted) abort();
      this.signal.addEventListener("abort", abort);
      promise.then(resolve, reject).finally(() => this.signal.removeEventListener("abort", abort));
    });
  }

  /** Pauses after this many earlier retries: for `leastMs`, plus an exponential backoff with jitter. */
  async backOff(retries: number, leastMs = 0): Promise<void> {
    const pauseMs = leastMs + Math.min(FIRST_PAUSE_MS * 2 ** retries, LONGEST_PAUSE_MS) * (1 - Math.random() / 2);
    let timer: ReturnType<typeof setTimeout> | undefined;
    const pause = new Promise((resolve) => {
      timer = setTimeout(resolve, pauseMs);
    });
    await this.wait(pause).finally(() => clearTimeout(timer));
  }

  /** Lets the page handle input and draw. A timer would do that too, but takes a second in a background tab. */
  async yield(): Promise<void> {
    const { port1, port2 } = new MessageChannel();
    const message = new Promise((resolve) => {
      port1.onmessage = resolve;
    });
    port2.postMessage(null);
    await this.wait(message).finally(() => port1.close());
  }
}

/** Like `Promise.all`. But a call whose list is gone starts again, so no task may then be left to use its module. */
export async function allOf<T extends readonly unknown[] | []>(tasks: T) {
  try {
    return await Promise.all(tasks);
  } catch (error) {
    if (isListGone(error)) await Promise.allSettled(tasks);
    throw error;
  }
}

/** Runs a limited number of tasks at a time, in the order of their arrival. */
export class Queue {
  #freeSlots: number;
  readonly #waiting = new Set<() => void>();

  constructor(limit: number) {
    this.#freeSlots = limit;
  }

  async run<T>(deadline: Deadline, task: () => Promise<T>): Promise<T> {
    let admit = (): void => {};
    const turn = new Promise<void>((resolve) => {
      admit = resolve;
    });
    this.#waiting.add(admit);
    this.#admitNext();
    try {
      await deadline.wait(turn);
      return await task();
    } finally {
      // A task that gave up while it was waiting has no slot to release.
      if (!this.#waiting.delete(admit)) this.#freeSlots += 1;
      this.#admitNext();
    }
  }

  #admitNext(): void {
    const [admit] = this.#waiting;
    if (!admit || this.#freeSlots === 0) return;
    this.#waiting.delete(admit);
    this.#freeSlots -= 1;
    admit();
  }
}
