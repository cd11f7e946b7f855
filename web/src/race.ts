/** Sends a request, and sends it again beside the first attempt if that stays silent. The first to be answered goes on alone. */

import type { SilhouetteError } from "./error.js";
import type { Link, Upload } from "./link.js";
import { type Deadline, LONGEST_TIMER_MS } from "./waiting.js";

/** However fast the link is, an attempt may be silent for this share of the call's timeout, and at least this long. */
const SILENT_SHARE = 1 / 5;
const LEAST_SILENCE_MS = 200;

/** After its call has ended, a transfer goes on until it is silent for this long, or else until the longer time is up. */
const ABANDONED_SILENCE_MS = 3_000;
const ABANDONED_LIMIT_MS = 30_000;

/** An attempt has failed, and the same request may succeed after `afterMs`. */
export interface TemporaryFailure {
  readonly error: SilhouetteError;
  readonly afterMs: number;
}

/** How an attempt ends, unless a retry would not help. */
export type Outcome = "answered" | TemporaryFailure;

export interface RaceRules {
  /** The size of the request. */
  readonly bytes: number;
  /** Makes an attempt, which calls `onAnswer` whenever bytes of an answer arrive, and before it uses them. */
  readonly attempt: (signal: AbortSignal, onAnswer: () => void) => Promise<Outcome>;
  /** If this is given, silence ends the race with it, and there is no second attempt. */
  readonly silenceFailure: TemporaryFailure | undefined;
  /** Whether the answer is worth having after the call has ended. */
  readonly outlivesCall: boolean;
}

export class Race {
  readonly #link: Link;
  readonly #deadline: Deadline;
  readonly #rules: RaceRules;
  readonly #upload: Upload;
  readonly #running = new Set<AbortController>();
  /** When the last attempt began, or the last bytes arrived. */
  #silentSince = 0;
  /** The attempts that have been added since bytes last arrived. */
  #extraAttempts = 0;
  /** Whether a server or proxy has asked for a pause. */
  #isPausing = false;
  #abandonedAt: number | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #resolve: (outcome: Outcome) => void = () => {};
  #reject: (error: unknown) => void = () => {};

  private constructor(link: Link, deadline: Deadline, rules: RaceRules) {
    this.#link = link;
    this.#deadline = deadline;
    this.#rules = rules;
    this.#upload = link.begin(rules.bytes);
  }

  /** Fails with the call's error once the call has ended, or later if the request outlives it. */
  static run(link: Link, deadline: Deadline, rules: RaceRules): Promise<Outcome> {
    deadline.signal.throwIfAborted();
    return new Race(link, deadline, rules).#run();
  }

  async #run(): Promise<Outcome> {
    const abandon = (): void => {
      this.#abandonedAt = performance.now();
      this.#watch();
    };
    this.#deadline.signal.addEventListener("abort", abandon);
    try {
      return await new Promise((resolve, reject) => {
        [this.#resolve, this.#reject] = [resolve, reject];
        this.#addAttempt();
        this.#watch();
      });
    } finally {
      this.#deadline.signal.removeEventListener("abort", abandon);
      clearTimeout(this.#timer);
      this.#abortOthers();
      this.#link.end(this.#upload);
    }
  }

  #addAttempt(): void {
    const own = new AbortController();
    this.#running.add(own);
    const begun = performance.now();
    this.#silentSince = begun;
    let isAnswered = false;
    const onAnswer = (): void => {
      this.#silentSince = performance.now();
      if (!isAnswered) {
        // A quick answer beside a silent attempt shows that the servers are not overloaded.
        const elapsedMs = this.#silentSince - begun;
        this.#link.noteAnswer(this.#upload, elapsedMs, elapsedMs < this.#stallTimeoutMs() ? this.#extraAttempts : 0);
      }
      [isAnswered, this.#extraAttempts] = [true, 0];
      this.#abortOthers(own);
    };
    const onOutcome = (outcome: Outcome): void => {
      if (!this.#running.delete(own)) return;
      if (outcome === "answered" || this.#running.size === 0) this.#resolve(outcome);
      else this.#isPausing ||= outcome.afterMs > 0;
    };
    this.#rules.attempt(own.signal, onAnswer).then(onOutcome, (error) => this.#running.has(own) && this.#reject(error));
  }

  #abortOthers(winner?: AbortController): void {
    for (const attempt of this.#running) {
      if (attempt === winner) continue;
      this.#running.delete(attempt);
      attempt.abort();
    }
  }

  #stallTimeoutMs(): number {
    return Math.max(this.#link.overdueMs(this.#upload), SILENT_SHARE * this.#deadline.timeoutMs, LEAST_SILENCE_MS);
  }

  /** Acts if the silence has lasted too long, and sets the timer for the next look. */
  #watch(): void {
    clearTimeout(this.#timer);
    let waitMs = this.#dueAt() - performance.now();
    if (waitMs <= 0) {
      if (this.#abandonedAt !== undefined) this.#reject(this.#deadline.signal.reason);
      else if (this.#rules.silenceFailure) this.#resolve(this.#rules.silenceFailure);
      else if (!this.#isPausing && this.#link.takeExtraAttempt()) {
        this.#extraAttempts += 1;
        this.#addAttempt();
      }
      waitMs = this.#stallTimeoutMs();
    }
    this.#timer = setTimeout(() => this.#watch(), Math.min(waitMs, LONGEST_TIMER_MS));
  }

  #dueAt(): number {
    // If the link has become slow after all, each attempt slows the others down.
    if (this.#abandonedAt === undefined) return this.#silentSince + this.#stallTimeoutMs() * (1 + this.#extraAttempts);
    if (!this.#rules.outlivesCall) return this.#abandonedAt;
    return Math.min(this.#silentSince + ABANDONED_SILENCE_MS, this.#abandonedAt + ABANDONED_LIMIT_MS);
  }
}
