/** Short deadlines, silent servers and slow links, in Chromium. Where time must pass, the test moves the page's clock. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { JSHandle, Page } from "playwright-core";
import { LocalNode } from "../demo/local-node.js";
import type { Series } from "../src/index.js";
import { connectIn, seriesIn } from "./chromium.js";
import type { Reply } from "./proxy.js";
import { SlowLink } from "./slow-link.js";
import { FILLER, Testbed } from "./testbed.js";

const LISTED = "phishing.example";
const TIMEOUT_MS = 100_000;
/** The share of the timeout after which a silent request is repeated. */
const STALL_MS = TIMEOUT_MS / 5;
/** For each method, those that a lookup may call at the same time. */
const SENT_BESIDE: Record<string, string[]> = { GetHint: ["Query"], Query: ["GetHint", "GetShape"] };

const testbed: Testbed = new Testbed(() => testbed.publish("sites", [LISTED, ...FILLER]), "--public-downloads=sites");
const { proxy } = testbed;

interface SentRequest {
  readonly method: string;
  readonly signal: AbortSignal;
  /** Whether the package has read the whole response. */
  isAnswered: boolean;
}

interface Lookup {
  abort(): Promise<void>;
  /** The match, or what the error is. */
  outcome(): Promise<unknown>;
}

/** A page whose clock stands still, with a series and the requests that it has begun. */
class Visitor {
  private constructor(
    readonly page: Page,
    readonly state: JSHandle<{ series: Series; sent: SentRequest[] }>,
  ) {}

  static async arrive(context: TestContext): Promise<Visitor> {
    const page = await testbed.browser.newPage();
    context.after(() => page.close());
    await page.clock.install();
    await page.goto(testbed.site.origin);
    await page.clock.pauseAt(Date.now() + 60_000);
    const state = await page.evaluateHandle(
      async ({ path, url, timeoutMs }) => {
        const sent: SentRequest[] = [];
        const record: typeof fetch = async (url, options) => {
          const method = `${url}`.split("/").pop() ?? "";
          const request = { method, signal: options?.signal as AbortSignal, isAnswered: false };
          sent.push(request);
          const response = await fetch(url, options);
          const flush = (): void => {
            request.isAnswered = true;
          };
          return new Response(response.body?.pipeThrough(new TransformStream({ flush })), response);
        };
        const series: Series = (await (await import(path)).connect(url, { fetch: record, timeoutMs })).series("sites");
        return { series, sent };
      },
      { path: "/src/index.js", url: proxy.url, timeoutMs: TIMEOUT_MS },
    );
    return new Visitor(page, state);
  }

  /** Begins a lookup, which downloads the list if `exactly` is large. */
  async begin(exactly = 1): Promise<Lookup> {
    const lookup = await this.state.evaluateHandle(
      ({ series }, { key, exactly }) => {
        const controller = new AbortController();
        const outcome = series.getMany([key], { exactly, signal: controller.signal }).then(
          ({ matched }) => matched[0],
          ({ reason, name }) => reason ?? name,
        );
        return { controller, outcome };
      },
      { key: LISTED, exactly },
    );
    return {
      abort: () => lookup.evaluate(({ controller }) => controller.abort()),
      outcome: () => lookup.evaluate(({ outcome }) => outcome),
    };
  }

  /**
   * Begins a lookup, and returns once it waits only for a method whose calls the proxy holds. Then the clock may jump. An answer
   * that arrived during the jump would look like that of a slow link, and the page would wait longer for all others.
   */
  async beginHeld(method: string, count = 1): Promise<Lookup & { release(): void }> {
    const { isHeld, release } = hold(method, count);
    const lookup = await this.begin();
    await isHeld;
    for (const other of SENT_BESIDE[method] ?? []) {
      while (!(await this.#isLastAnswered(other))) await sleep(10);
    }
    return { ...lookup, release };
  }

  #isLastAnswered(method: string): Promise<boolean> {
    return this.state.evaluate(
      ({ sent }, method) => sent.filter((each) => each.method === method).at(-1)?.isAnswered ?? false,
      method,
    );
  }

  async lookUp(exactly = 1): Promise<unknown> {
    return (await this.begin(exactly)).outcome();
  }

  /** For each request of a method that the page has begun, whether the page has aborted it. */
  aborted(method: string): Promise<boolean[]> {
    return this.state.evaluate(
      ({ sent }, method) => sent.filter((each) => each.method === method).map(({ signal }) => signal.aborted),
      method,
    );
  }
}

/** Lets the proxy hold the next calls of a method until `release` is called. `isHeld` resolves with the first. */
function hold(method: string, count = 1): { isHeld: Promise<void>; release(): void } {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const isHeld = new Promise<void>((resolve) => {
    let left = count;
    proxy.handler = (call, forward) => {
      if (call.method !== method || left-- <= 0) return forward();
      resolve();
      return released.then(forward);
    };
  });
  return { isHeld, release };
}

for (const [method, exactly] of [
  ["GetHint", 1],
  ["DownloadEncoding", 1_000],
] as const) {
  test(`${method} goes on when its call is aborted, and the next call uses the result`, async (context) => {
    const visitor = await Visitor.arrive(context);
    const { isHeld, release } = hold(method);
    const impatient = await visitor.begin(exactly);
    await isHeld;
    await impatient.abort();
    assert.equal(await impatient.outcome(), "AbortError");
    release();
    assert.deepEqual([await visitor.lookUp(exactly), await visitor.aborted(method)], [LISTED, [false]]);
  });
}

test("a transfer without a call ends after 30 seconds, even if bytes keep arriving", async (context) => {
  const visitor = await Visitor.arrive(context);
  const trickle = await visitor.page.evaluateHandle(() => {
    const original = fetch;
    const hasBegun = new Promise<void>((resolve) => {
      globalThis.fetch = async (url, options) => {
        const response = await original(url, options);
        if (!`${url}`.endsWith("GetHint")) return response;
        const bytes = [...new Uint8Array(await response.arrayBuffer())];
        const start = (controller: ReadableStreamDefaultController): void => {
          setInterval(() => controller.enqueue(Uint8Array.from(bytes.splice(0, 1))), 1_000);
          resolve();
        };
        return new Response(new ReadableStream({ start }), response);
      };
    });
    return { hasBegun };
  });
  const lookup = await visitor.begin();
  await trickle.evaluate(({ hasBegun }) => hasBegun);
  await lookup.abort();
  await visitor.page.clock.runFor(29_000);
  assert.deepEqual(await visitor.aborted("GetHint"), [false]);
  await visitor.page.clock.runFor(2_000);
  assert.deepEqual(await visitor.aborted("GetHint"), [true]);
});

test("a transfer without a call does not keep Node.js running while its server is silent or down", async (context) => {
  const script = `import { connect } from "./build/src/index.js";
    const controller = new AbortController();
    process.stdin.on("end", () => controller.abort()).resume();
    const series = (await connect("${proxy.url}", { timeoutMs: Infinity })).series("sites");
    await series.has("${LISTED}", { signal: controller.signal }).catch(() => {});`;
  for (const reply of [new Promise<never>(() => {}), Promise.resolve({ status: 503 })]) {
    const program = spawn(process.execPath, ["--input-type=module", "--eval", script]);
    context.after(() => program.kill());
    proxy.handler = ({ method }, forward) => {
      if (method !== "GetHint") return forward();
      program.stdin.end();
      return reply;
    };
    assert.deepEqual(await once(program, "exit"), [0, null]);
  }
});

test("a request that stays silent is sent again with the same bytes", async (context) => {
  for (const method of ["GetShape", "GetHint", "Query"]) {
    proxy.reset();
    const visitor = await Visitor.arrive(context);
    const lookup = await visitor.beginHeld(method);
    await visitor.page.clock.runFor(STALL_MS - 1);
    assert.deepEqual(await visitor.aborted(method), [false]);
    await visitor.page.clock.runFor(2);
    assert.deepEqual([await lookup.outcome(), await visitor.aborted(method)], [LISTED, [true, false]]);
    const [first, ...repeated] = proxy.bodies(method);
    assert.deepEqual(repeated, [first]);
  }
});

test("a slow answer still counts after the second attempt has failed", async (context) => {
  const visitor = await Visitor.arrive(context);
  const lookup = await visitor.beginHeld("Query");
  proxy.handler = async () => ({ status: 502 });
  const hasFailed = visitor.page.waitForEvent("requestfailed", (request) => request.url().endsWith("Query"));
  await visitor.page.clock.runFor(STALL_MS + 1);
  await hasFailed;
  lookup.release();
  assert.equal(await lookup.outcome(), LISTED);
});

test("requests that have failed together are repeated one at a time", async (context) => {
  const visitor = await Visitor.arrive(context);
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  proxy.handler = async ({ method }, forward) => {
    if (method === "GetShape") return forward();
    return proxy.bodies(method).length === 1 ? { status: 504 } : released.then(forward);
  };
  const methods = ["GetHint", "Query"];
  const failures = methods.map((method) =>
    visitor.page.waitForEvent("requestfailed", (request) => request.url().endsWith(method)),
  );
  const lookup = await visitor.begin();
  await Promise.all(failures);
  // This outlasts the pauses of both.
  await visitor.page.clock.runFor(1_000);
  const attempts = await Promise.all(methods.map(async (method) => (await visitor.aborted(method)).length));
  assert.deepEqual(attempts.sort(), [1, 2]);
  release();
  await visitor.page.clock.resume();
  assert.equal(await lookup.outcome(), LISTED);
});

test("a silent server among healthy ones does not use up the budget of extra attempts", async (context) => {
  const visitor = await Visitor.arrive(context);
  for (let turn = 0; turn < 8; turn++) {
    const lookup = await visitor.beginHeld("Query");
    await visitor.page.clock.runFor(STALL_MS + 1);
    assert.equal((await visitor.aborted("Query")).length, 2 * (turn + 1));
    assert.equal(await lookup.outcome(), LISTED);
  }
});

test("servers that answer no query get three extra attempts, and then one for every ten answers", async (context) => {
  const visitor = await Visitor.arrive(context);
  const attemptsOfSilentLookup = async (): Promise<number> => {
    const earlier = (await visitor.aborted("Query")).length;
    const lookup = await visitor.beginHeld("Query", Number.POSITIVE_INFINITY);
    await visitor.page.clock.runFor(TIMEOUT_MS + 1);
    assert.equal(await lookup.outcome(), "TIMED_OUT");
    return (await visitor.aborted("Query")).length - earlier;
  };
  const attempts = [];
  for (let turn = 0; turn < 4; turn++) attempts.push(await attemptsOfSilentLookup());
  assert.deepEqual(attempts, [3, 2, 1, 1]);
  proxy.reset();
  for (let turn = 0; turn < 4; turn++) assert.equal(await visitor.lookUp(), LISTED);
  assert.equal(await attemptsOfSilentLookup(), 2);
});

test("a list that is announced but cannot be read is asked for with growing pauses", async () => {
  await testbed.publish("withdrawn", [LISTED]);
  await testbed.publish("withdrawn", [LISTED, "news.example"]);
  // A server that has missed the rollback, and so names a list that the others have deleted.
  let stale: Promise<Required<Reply>> | undefined;
  proxy.handler = async ({ method }, forward) => {
    if (method !== "GetShape") return forward();
    stale ??= forward().finally(() => testbed.node.control(["series", "rollback", "withdrawn", "--yes"]));
    return stale;
  };
  const series = seriesIn(await connectIn(testbed.page, proxy.url, { timeoutMs: 3_000 }), "withdrawn");
  await assert.rejects(series.has(LISTED), { reason: "TIMED_OUT" });
  // The pauses are at least 50, 100, 200, 400, 800 and 1,000 ms.
  assert.ok(proxy.bodies("GetHint").length <= 8, `${proxy.bodies("GetHint").length} attempts`);
});

test("twenty lists take one hint each", async () => {
  const names = Array.from({ length: 20 }, (_, index) => `list-${index}`);
  for (const name of names) await testbed.node.publish(name, [LISTED]);
  const client = await connectIn(testbed.page, proxy.url);
  for (const name of [...names, ...names]) assert.equal(await seriesIn(client, name).has(LISTED), true);
  assert.equal(proxy.bodies("GetHint").length, names.length);
});

/** The bytes that a new client sends for calls with these numbers of keys, through an uplink of this rate. */
async function bytesSent(node: LocalNode, bitsPerSecond: number, timeoutMs: number, calls: number[]) {
  const uplink = new SlowLink({ roundTripMs: 0, bitsPerSecond: { up: bitsPerSecond, down: Number.POSITIVE_INFINITY } });
  try {
    const series = seriesIn(await connectIn(testbed.page, await uplink.to(node.webAddress), { timeoutMs }), "sites");
    let sent = 0;
    for (const keys of calls) {
      const { matched, bytesSent } = await series.getMany(FILLER.slice(0, keys));
      assert.deepEqual(matched, FILLER.slice(0, keys));
      sent += bytesSent;
    }
    return sent;
  } finally {
    uplink.stop();
  }
}

test("a slow uplink carries each query once", async (context) => {
  const node = new LocalNode();
  context.after(() => node.stop());
  writeFileSync(join(node.folder, "node.yaml"), "web: {call_timeout: 5s}");
  await node.start("*", "--config=node.yaml");
  await node.publish("sites", FILLER, "--keys=domain");
  const cases: [string, number, number, number[]][] = [
    ["one request with all queries would outlast the node's time limit", 800_000, 60_000, [64]],
    ["each request takes longer than a fifth of the timeout", 160_000, 10_000, [4, 4]],
  ];
  for (const [name, bitsPerSecond, timeoutMs, calls] of cases) {
    const fast = await bytesSent(node, Number.POSITIVE_INFINITY, 60_000, calls);
    const slow = await bytesSent(node, bitsPerSecond, timeoutMs, calls);
    context.diagnostic(`${slow} bytes instead of ${fast}`);
    assert.ok(slow <= 1.01 * fast, `${slow} bytes instead of ${fast} if ${name}`);
  }
});
