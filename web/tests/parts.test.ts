/** Lists in several parts, in Chromium. A low limit on the node's rounds makes the parts tiny. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { connectIn } from "./chromium.js";
import { changeField, changing } from "./proxy.js";
import { FILLER, Testbed } from "./testbed.js";

const NAMES = FILLER.slice(0, 15_000);
/** So many that each part has some. */
const LISTED = NAMES.slice(0, 40);
const UNLISTED = FILLER.slice(-40);
const ANSWER_FIELD = 2;

/** The uids of the parts of `sites`, in order. */
let parts: string[] = [];

const testbed: Testbed = new Testbed(async () => {
  await testbed.node.control(["cluster", "limits", "max_bytes_per_round=65536"]);
  await testbed.publish("sites", NAMES);
  await (await testbed.open("sites")).has("any.example");
  parts = askedParts("GetHint");
  assert.ok(parts.length >= 3, `${parts.length} parts`);
  testbed.proxy.reset();
});
const { node, proxy } = testbed;

/** The round that each recorded call of a method names. Its uid is the first field, after the frame's header. */
function askedParts(method: string): string[] {
  return testbed.proxy.bodies(method).map((body) => body.toString("latin1", 7, 39));
}

/** Lets the proxy hold the queries for the last part, until `release` is called. `isHeld` resolves with that many. */
function holdLastPart(count: number): { isHeld: Promise<void>; release(): void } {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const isHeld = new Promise<void>((resolve) => {
    let left = count;
    proxy.handler = async ({ method, body }, forward) => {
      if (method !== "Query" || !body.includes(`${parts.at(-1)}`)) return forward();
      if (--left === 0) resolve();
      return released.then(forward);
    };
  });
  return { isHeld, release };
}

test("the keys of all parts are found, and no others", async () => {
  const series = await testbed.open("sites");
  const { matched, verified } = await series.getMany([...LISTED.map((name) => `www.${name}`), ...UNLISTED]);
  assert.deepEqual([matched, verified], [[...LISTED, ...UNLISTED.map(() => null)], true]);
});

test("every key takes the same query in each part, and each hint is fetched once", async () => {
  const series = await testbed.open("sites");
  const keys = [...LISTED.slice(0, 8), "news.example", "not a name"];
  const verdicts = [];
  for (const key of keys) verdicts.push(await series.has(key).catch(({ reason }) => reason));
  assert.deepEqual(verdicts, [...Array(8).fill(true), false, "INVALID_KEY"]);
  assert.deepEqual(askedParts("GetHint"), parts);
  assert.deepEqual(askedParts("Query"), Array(keys.length).fill(parts).flat());
  const sizes = proxy.bodies("Query").map((query) => query.length);
  assert.deepEqual(sizes, Array(keys.length).fill(sizes.slice(0, parts.length)).flat());
});

test("a damaged answer of any part is an error for every key, and only after all parts have answered", async () => {
  const series = await testbed.open("sites");
  // Decrypting a short answer fails at once. An altered one fails when its bucket is checked.
  const damages = [(answer: Buffer) => answer.subarray(1), (answer: Buffer) => Buffer.from(answer.toReversed())];
  for (const part of parts) {
    for (const damage of damages) {
      const damaging = changing("Query", (message) => changeField(message, ANSWER_FIELD, damage));
      proxy.handler = (call, forward) => (call.body.includes(part) ? damaging(call, forward) : forward());
      for (const key of [...LISTED.slice(0, 2), "news.example"]) {
        proxy.calls = [];
        await assert.rejects(series.has(key), { reason: "INCONSISTENT" });
        assert.deepEqual(askedParts("Query"), parts);
      }
    }
  }
});

test("after a hint has failed, the next lookup fetches only the missing ones", async () => {
  const series = await testbed.open("sites");
  proxy.handler = async ({ method, body }, forward) =>
    method === "GetHint" && body.includes(`${parts[1]}`)
      ? { status: 500, headers: { "access-control-allow-origin": "*" } }
      : forward();
  await assert.rejects(series.has("filler-1.example"), { reason: "FOREIGN" });
  proxy.reset();
  assert.equal(await series.has("filler-1.example"), true);
  assert.deepEqual(askedParts("GetHint"), parts.slice(1));
});

test("if the list is deleted between two parts, all verdicts come from the next one", async () => {
  await testbed.publish("daily", NAMES.slice(0, 9_000));
  await testbed.publish("daily", NAMES.slice(LISTED.length));
  proxy.handler = async ({ method }, forward) => {
    if (method === "Query" && new Set(askedParts("Query")).size === 2)
      await node.control(["series", "rollback", "daily", "--yes"]);
    return forward();
  };
  const { matched } = await (await testbed.open("daily")).getMany(LISTED);
  assert.deepEqual(matched, LISTED);
  assert.ok(proxy.bodies("GetShape").length > 1, "the lookup did not start again");
});

test("by default a call has 30 seconds for each part, also while it waits in the queue", async (context) => {
  const visitor = await testbed.browser.newPage();
  context.after(() => visitor.close());
  await visitor.clock.install();
  await visitor.goto(testbed.site.origin);
  /** The outcomes of five lookups of a new client, if the last part takes this long. The fifth waits for the others. */
  const outcomesAfter = async (delayMs: number, options = {}): Promise<Set<unknown>> => {
    const client = await connectIn(visitor, proxy.url, options);
    const { isHeld, release } = holdLastPart(4);
    const outcomes = client.evaluate(
      (client, keys) => {
        const lookups = keys.map((key) => client.series("sites").has(key));
        return Promise.all(lookups.map((lookup) => lookup.catch(({ message }) => /within \d+ ms/.exec(message)?.[0])));
      },
      LISTED.slice(0, 5),
    );
    await isHeld;
    await visitor.clock.runFor(delayMs);
    release();
    return new Set(await outcomes);
  };
  const limitMs = 30_000 * parts.length;
  assert.deepEqual(await outcomesAfter(31_000), new Set([true]));
  assert.deepEqual(await outcomesAfter(limitMs), new Set([`within ${limitMs} ms`]));
  assert.deepEqual(await outcomesAfter(40_000, { timeoutMs: 40_000 }), new Set(["within 40000 ms"]));
});
