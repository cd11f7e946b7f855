/** Many lookups at once, aborted ones, and a proxy that refuses them, in Chromium. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { JSHandle } from "playwright-core";
import { connect, type Series } from "../src/index.js";
import { connectIn, seriesIn } from "./chromium.js";
import { changeField, changing, type Handler, type Reply } from "./proxy.js";
import { FILLER, Testbed } from "./testbed.js";

const LISTED = "phishing.example";
/** A timeout that no test outlasts, so that a lookup which should end earlier would hang. */
const FOR_EVER = { timeoutMs: 3_600_000 };
const CORS = { "access-control-allow-origin": "*", "access-control-expose-headers": "retry-after" };
const MANIFEST_FIELD = 4;
const ANSWER_FIELD = 2;

const testbed: Testbed = new Testbed(() => testbed.publish("sites", [LISTED, ...FILLER]));
const { proxy } = testbed;

async function openInPage(): Promise<JSHandle<Series>> {
  const client = await connectIn(testbed.page, proxy.url, FOR_EVER);
  return client.evaluateHandle((client, publicKey) => client.series("sites", { publicKey }), testbed.publicKey);
}

/** Begins a lookup. Its outcome is the verdict, or the name of the error. */
async function begin(series: JSHandle<Series>): Promise<{ abort(): Promise<void>; outcome(): Promise<unknown> }> {
  const lookup = await series.evaluateHandle((series, key) => {
    const controller = new AbortController();
    return { controller, outcome: series.has(key, { signal: controller.signal }).catch(({ name }) => name) };
  }, LISTED);
  return {
    abort: () => lookup.evaluate(({ controller }) => controller.abort()),
    outcome: () => lookup.evaluate(({ outcome }) => outcome),
  };
}

/** Lets the proxy leave the next calls of a method unanswered. Resolves once that many have arrived. */
function withhold(method: string, count = 1): Promise<void> {
  return new Promise((resolve) => {
    let left = count;
    proxy.handler = (call, forward) => {
      if (call.method !== method || left === 0) return forward();
      if (--left === 0) resolve();
      return new Promise(() => {});
    };
  });
}

/** A handler that gives these replies to the first calls of each method. */
function refusing(...replies: (Reply | "reset")[]): Handler {
  return async ({ method }, forward) => replies[proxy.bodies(method).length - 1] ?? forward();
}

test("200 lookups at once are right, run four at a time, and share one manifest and one hint", async () => {
  let [manifests, running, most] = [0, 0, 0];
  const countManifests = changing("GetShape", (message) =>
    changeField(message, MANIFEST_FIELD, (manifest) => {
      manifests += 1;
      return manifest;
    }),
  );
  // A lookup runs at least from its question about the list until the answer to its query.
  proxy.handler = async (call, forward) => {
    if (call.method === "GetShape") most = Math.max(most, ++running);
    const reply = await countManifests(call, forward);
    if (call.method === "Query") running -= 1;
    return reply;
  };
  const keys = Array.from({ length: 200 }, (_, index) => `site-${index}.${index % 2 === 0 ? LISTED : "example"}`);
  const series = await openInPage();
  const verdicts = await series.evaluate((series, keys) => Promise.all(keys.map((key) => series.has(key))), keys);
  const expected = keys.map((key) => key.endsWith(LISTED));
  assert.deepEqual(verdicts, expected);
  assert.deepEqual([manifests, proxy.bodies("GetHint").length, proxy.bodies("Query").length], [1, 1, 200]);
  assert.ok(most <= 4, `${most} lookups at a time`);
});

test("the page can run between the queries of one request", async () => {
  const series = await openInPage();
  const turns = await series.evaluate(async (series, key) => {
    await series.has(key);
    // Each query draws its secret, so this tells in which turns of the event loop queries were made.
    const [turns, draw, { port1, port2 }] = [new Set<number>(), crypto.getRandomValues, new MessageChannel()];
    let turn = 0;
    port1.onmessage = () => port2.postMessage(turn++);
    port2.postMessage(null);
    crypto.getRandomValues = (array) => {
      turns.add(turn);
      return Reflect.apply(draw, crypto, [array]);
    };
    await series.getMany([key], { exactly: 10 });
    crypto.getRandomValues = draw;
    port1.close();
    return turns.size;
  }, LISTED);
  assert.ok(turns >= 10, `10 queries were made in ${turns} turns`);
});

test("aborting the lookup that downloads the manifest or the hint does not fail those that wait for it", async () => {
  for (const method of ["GetShape", "GetHint"]) {
    const series = await openInPage();
    const isWithheld = withhold(method);
    const first = await begin(series);
    await isWithheld;
    const others = [await begin(series), await begin(series)];
    await first.abort();
    assert.deepEqual(await Promise.all([first, ...others].map((each) => each.outcome())), ["AbortError", true, true]);
  }
});

test("a lookup can be aborted in the queue and in flight, and releases its slot", async () => {
  const series = await openInPage();
  const areWithheld = withhold("Query", 4);
  const running = await Promise.all([1, 2, 3, 4].map(() => begin(series)));
  await areWithheld;
  const [impatient, patient] = [await begin(series), await begin(series)];
  await impatient.abort();
  assert.deepEqual([await impatient.outcome(), proxy.bodies("GetShape").length], ["AbortError", 4]);
  for (const lookup of running) {
    await lookup.abort();
    assert.deepEqual([await lookup.outcome(), await patient.outcome()], ["AbortError", true]);
  }
  assert.equal(proxy.bodies("Query").length, 5);
});

test("every call fails with the reason of a signal that is already aborted, and sends nothing", async () => {
  const reasons = await (await openInPage()).evaluate((series, key) => {
    const options = { signal: AbortSignal.abort("closed") };
    const calls = (["has", "get", "lookUp"] as const).map((method) => series[method](key, options));
    return Promise.all([...calls, series.getMany([key], options)].map((call) => call.catch((reason) => reason)));
  }, LISTED);
  assert.deepEqual([reasons, proxy.calls], [Array(4).fill("closed"), []]);
});

test("a request that a proxy refuses is sent again, with the same bytes", async () => {
  const withCors = [429, 502, 503, 504].map((status) => [{ status, headers: CORS }]);
  // Chromium itself repeats a request once if a connection that it has used before is reset.
  const networkErrors: (Reply | "reset")[][] = [[{ status: 429 }], ["reset", "reset", "reset"]];
  for (const replies of [...withCors, ...networkErrors]) {
    proxy.reset();
    proxy.handler = refusing(...replies);
    assert.equal(await (await testbed.open("sites")).has(LISTED), true);
    const queries = proxy.bodies("Query");
    assert.deepEqual(queries, Array(replies.length + 1).fill(queries[0]));
  }
});

test("a lookup whose hint fails gives up its query", async () => {
  const isGivenUp = testbed.page.waitForEvent("requestfailed", (request) => request.url().endsWith("Query"));
  let onQuery = (): void => {};
  const isQuerySent = new Promise<void>((resolve) => {
    onQuery = resolve;
  });
  proxy.handler = ({ method }, forward) => {
    if (method === "GetHint") return isQuerySent.then(() => ({ status: 500, headers: CORS }));
    return method === "Query" ? new Promise(onQuery) : forward();
  };
  await assert.rejects((await testbed.open("sites")).has(LISTED), { reason: "FOREIGN" });
  await isGivenUp;
});

test("a series keeps its instance of the module whatever the answer, but a page keeps only four", async (context) => {
  const page = await testbed.browser.newPage();
  context.after(() => page.close());
  await page.goto(testbed.site.origin);
  const made = await page.evaluateHandle(() => {
    const [made, { instantiate }] = [{ instances: 0 }, WebAssembly];
    WebAssembly.instantiate = (...parameters: unknown[]) => {
      made.instances += 1;
      return Reflect.apply(instantiate, WebAssembly, parameters);
    };
    return made;
  });
  const open = async () => seriesIn(await connectIn(page, proxy.url), "sites");
  const series = await open();
  assert.deepEqual([await series.has(LISTED), await series.has("news.example")], [true, false]);
  await assert.rejects(series.has("two words"), { reason: "INVALID_KEY" });
  proxy.handler = changing("Query", (message) => changeField(message, ANSWER_FIELD, (answer) => answer.reverse()));
  await assert.rejects(series.has(LISTED), { reason: "INCONSISTENT" });
  proxy.reset();
  assert.deepEqual([await series.has(LISTED), await made.jsonValue()], [true, { instances: 1 }]);

  for (let other = 0; other < 4; other++) await (await open()).has(LISTED);
  proxy.reset();
  assert.deepEqual([await series.has(LISTED), await made.jsonValue()], [true, { instances: 6 }]);
  assert.deepEqual(proxy.bodies("GetHint"), []);
});

test("a dead mirror behind a round-robin proxy fails no lookup", async () => {
  proxy.handler = async (_, forward) => (proxy.calls.length % 2 === 1 ? { status: 502 } : forward());
  const series = await testbed.open("sites");
  assert.deepEqual([await series.has(LISTED), await series.has("news.example")], [true, false]);
});

test("a lookup waits as long as Retry-After asks, and fails at once if that exceeds its timeout", async () => {
  const series = seriesIn(await connectIn(testbed.page, proxy.url, FOR_EVER), "sites");
  const refusal = (wait: string): Reply => ({ status: 429, headers: { ...CORS, "retry-after": wait } });
  let opens: number | undefined;
  proxy.handler = async (_, forward) => {
    opens ??= performance.now() + 1000;
    return performance.now() < opens ? refusal("1") : forward();
  };
  assert.deepEqual([await series.has(LISTED), proxy.bodies("GetShape").length], [true, 2]);

  for (const wait of ["7200", new Date(Date.now() + 7_200_000).toUTCString()]) {
    proxy.handler = async () => refusal(wait);
    await assert.rejects(series.has(LISTED), { reason: "FOREIGN", message: /429.*raise the proxy's limit/ });
  }
});

test("a lookup pauses as long as an overloaded server asks, and fails at once if that exceeds its timeout", async () => {
  const series = seriesIn(await connectIn(testbed.page, proxy.url, FOR_EVER), "sites");
  // The node's own CORS headers decide whether the page sees the pause.
  const refusal = ({ headers }: Reply, pauseMs: number): Reply => ({
    status: 200,
    headers: { ...headers, "grpc-status": 8, "grpc-message": "overloaded", "grpc-retry-pushback-ms": pauseMs },
  });
  let opens: number | undefined;
  proxy.handler = async ({ method }, forward) => {
    const reply = await forward();
    if (method !== "Query") return reply;
    opens ??= performance.now() + 1000;
    return performance.now() < opens ? refusal(reply, 1000) : reply;
  };
  assert.equal(await series.has(LISTED), true);
  const [first, ...repeated] = proxy.bodies("Query");
  assert.deepEqual(repeated, [first]);

  proxy.handler = async (_, forward) => refusal(await forward(), 7_200_000);
  await assert.rejects(series.has(LISTED), { message: /overloaded/ });
});

test("a page that can read a 403 is told which origin the node must allow", async () => {
  proxy.handler = async () => ({ status: 403, headers: { "access-control-allow-origin": "*" } });
  const message = new RegExp(`add ${testbed.site.origin} to the node's --web-origins`);
  await assert.rejects((await testbed.open("sites")).has(LISTED), { reason: "FOREIGN", message });
});

test("network errors are retried until the timeout, but only 20 times if the server has never answered", async (context) => {
  const page = await testbed.browser.newPage();
  context.after(() => page.close());
  await page.clock.install();
  await page.goto(testbed.site.origin);
  const series = seriesIn(await connectIn(page, proxy.url, FOR_EVER), "sites");
  // Each refusal takes a minute of the page's time. Without CORS headers, the page sees a network error.
  const refuse = (times: number): void => {
    proxy.reset();
    proxy.handler = async (_, forward) => {
      if (proxy.calls.length > times) return forward();
      await page.clock.fastForward(60_000);
      return { status: 429 };
    };
  };
  // This only shortens the pauses.
  page.on("requestfailed", () => page.clock.runFor(2_000).catch(() => {}));
  refuse(20);
  await assert.rejects(series.has(LISTED), { reason: "UNREACHABLE", message: /--web-origins has http:\/\/127/ });
  refuse(19);
  assert.equal(await series.has(LISTED), true);
  refuse(21);
  assert.equal(await series.has(LISTED), true);

  proxy.handler = async () => {
    if (proxy.calls.length > 1) await page.clock.fastForward(FOR_EVER.timeoutMs);
    return { status: 429 };
  };
  proxy.calls = [];
  await assert.rejects(series.has(LISTED), { reason: "UNREACHABLE", message: /has answered before/ });
});

test("a page can name the node by a relative URL, and then sends neither cookies nor its own address", async (context) => {
  const page = await testbed.browser.newPage();
  context.after(() => page.close());
  await page.context().addCookies([{ name: "visitor", value: "7", url: proxy.origin }]);
  await page.goto(`${proxy.origin}/?site=${LISTED}`);
  for (const url of ["/lists", "./lists/"]) {
    assert.equal(await seriesIn(await connectIn(page, url), "sites").has(LISTED), true);
  }
  assert.doesNotMatch(JSON.stringify(proxy.calls.map((call) => call.headers)), /visitor|phishing/);
  await assert.rejects(connectIn(page, "lists.example"), /is not a URL/);
});

test("a server cannot tag a browser through a redirect to a response that is cached", async (context) => {
  const returnedTags: unknown[] = [];
  let description: Buffer | undefined;
  const tagger = createServer(({ headers, method }, response) => {
    if (method === "GET") returnedTags.push(headers["if-none-match"]);
    const tag = { etag: '"visitor-7"', "cache-control": "no-cache", "content-type": "application/grpc-web+proto" };
    response.writeHead(200, { ...CORS, "access-control-allow-headers": "*", ...tag }).end(description);
  });
  await once(tagger.listen(0, "127.0.0.1"), "listening");
  context.after(() => tagger.close().closeAllConnections());
  const location = `http://127.0.0.1:${(tagger.address() as AddressInfo).port}/`;
  proxy.handler = async ({ method }, forward) => {
    if (method !== "GetShape") return forward();
    description = (await forward()).body;
    return { status: 303, headers: { ...CORS, location } };
  };
  for (let visit = 0; visit < 3; visit++) assert.equal(await (await testbed.open("sites")).has(LISTED), true);
  assert.deepEqual(new Set(returnedTags), new Set([undefined]));
});

test("a list that has moved is still read, in a page and in Node.js", async () => {
  const moved = `http://${testbed.node.webAddress}/silhouette.v1.Retrieval`;
  proxy.handler = async ({ method }) => ({ status: 308, headers: { ...CORS, location: `${moved}/${method}` } });
  assert.equal(await (await testbed.open("sites")).has(LISTED), true);
  assert.equal(await (await connect(proxy.url)).series("sites").has(LISTED), true);
});
