/** Lists in several parts, in Chromium. A low limit on the node's rounds makes the parts tiny. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { LocalNode } from "../demo/local-node.js";
import { connectIn, type SeriesInPage, seriesIn } from "./chromium.js";
import { changeField, changing, ReverseProxy } from "./proxy.js";
import { FILLER, Testbed } from "./testbed.js";

const NAMES = FILLER.slice(0, 15_000);
/** So many that each part has some. */
const LISTED = NAMES.slice(0, 40);
const UNLISTED = FILLER.slice(-40);
/** The numbers of fields in `QueryResponse`, and in each of its further parts. */
const FIELD = { answer: 2, furtherParts: 5, partAnswers: 2 };
/** A browser opens only this many connections to a server, so it could not fetch more hints at once. */
const CONNECTIONS = 6;

/** The uids of the parts of `sites`, in order. */
let parts: string[] = [];

const testbed: Testbed = new Testbed(async () => {
  await testbed.node.control(["cluster", "limits", "max_bytes_per_round=32768"]);
  await testbed.publish("sites", NAMES);
  await (await testbed.open("sites")).has("any.example");
  [parts = []] = askedParts("GetHint");
  assert.ok(parts.length > CONNECTIONS, `${parts.length} parts`);
  testbed.proxy.reset();
});
const { node, proxy } = testbed;

/** For each recorded call of a method, the uids of the rounds that it names. Each is a first field of 32 bytes. */
function askedParts(method: string): string[][] {
  return testbed.proxy.bodies(method).map((body) => body.toString("latin1").match(/(?<=\n )[0-9a-f]{32}/g) ?? []);
}

/** Lets the proxy hold queries until `release` is called. `isHeld` resolves with that many. */
function holdQueries(count: number): { isHeld: Promise<void>; release(): void } {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const isHeld = new Promise<void>((resolve) => {
    let left = count;
    proxy.handler = async ({ method }, forward) => {
      if (method !== "Query") return forward();
      if (--left === 0) resolve();
      return released.then(forward);
    };
  });
  return { isHeld, release };
}

/**
 * Checks a key, and returns the methods of each round trip. The relay answers nothing until a round trip has the given number of
 * requests, so a client that waits for an answer before it has sent them all runs out of time.
 */
async function roundTrips(relay: ReverseProxy, series: SeriesInPage, sizes: number[]): Promise<string[][]> {
  const trips: string[][] = [];
  let waiting: { method: string; release(): void }[] = [];
  relay.handler = async ({ method }, forward) => {
    await new Promise<void>((release) => {
      if (waiting.push({ method, release }) < (sizes[trips.length] ?? 1)) return;
      trips.push(waiting.map(({ method }) => method).sort());
      for (const { release } of waiting) release();
      waiting = [];
    });
    return forward();
  };
  assert.equal(await series.has(`${LISTED[0]}`), true);
  return trips;
}

/** A node or mirror with the programs in this folder. */
function releasedServer(context: TestContext, programs: string | undefined): LocalNode {
  assert.ok(programs, "the folder with the released programs is not set; use make ci-extras PARTS=browser");
  const server = new LocalNode(programs);
  context.after(() => server.stop());
  return server;
}

/** Opens `sites` through a relay in front of another server. */
async function openAt(context: TestContext, server: LocalNode, publicKey: string) {
  const relay = new ReverseProxy();
  context.after(() => relay.stop());
  await relay.start(server.webAddress, testbed.site.origin);
  return { relay, series: seriesIn(await connectIn(testbed.page, relay.url), "sites", { publicKey }) };
}

async function assertAllFound(series: SeriesInPage): Promise<void> {
  const { matched, verified } = await series.getMany([...LISTED.map((name) => `www.${name}`), ...UNLISTED]);
  assert.deepEqual([matched, verified], [[...LISTED, ...UNLISTED.map(() => null)], true]);
}

test("the keys of all parts are found, and no others", async () => {
  await assertAllFound(await testbed.open("sites"));
});

test("the first check takes two round trips, and a further one takes one", async () => {
  const series = await testbed.open("sites");
  assert.deepEqual(await roundTrips(proxy, series, [1, 2]), [["GetShape"], ["GetHint", "Query"]]);
  assert.deepEqual(await roundTrips(proxy, series, [2]), [["GetShape", "Query"]]);
});

test("every key takes one query for all parts, and the hints are fetched once", async () => {
  const series = await testbed.open("sites");
  const keys = [...LISTED.slice(0, 8), "news.example", "not a name"];
  const verdicts = [];
  for (const key of keys) verdicts.push(await series.has(key).catch(({ reason }) => reason));
  assert.deepEqual(verdicts, [...Array(8).fill(true), false, "INVALID_KEY"]);
  assert.deepEqual(askedParts("GetHint"), [parts]);
  assert.deepEqual(askedParts("Query"), Array(keys.length).fill(parts));
  assert.equal(new Set(proxy.bodies("Query").map((query) => query.length)).size, 1);
});

test("a damaged answer of any part is an error for every key, and causes no further request", async () => {
  const series = await testbed.open("sites");
  await series.has("any.example");
  // Decrypting a short answer fails at once. An altered one fails when its bucket is checked.
  const damages = [(answer: Buffer) => answer.subarray(1), (answer: Buffer) => Buffer.from(answer.toReversed())];
  for (const part of parts.keys()) {
    for (const damage of damages) {
      const damagePart = (answers: Buffer): Buffer => changeField(answers, FIELD.partAnswers, damage);
      proxy.handler = changing("Query", (message) =>
        part === 0
          ? changeField(message, FIELD.answer, damage)
          : changeField(message, FIELD.furtherParts, damagePart, part - 1),
      );
      for (const key of [...LISTED.slice(0, 2), "news.example"]) {
        proxy.calls = [];
        await assert.rejects(series.has(key), { reason: "INCONSISTENT" });
        assert.deepEqual(proxy.calls.map(({ method }) => method).sort(), ["GetShape", "Query"]);
      }
    }
  }
});

test("a response that lacks a part's answer is an error", async () => {
  proxy.handler = changing("Query", (message) => changeField(message, FIELD.furtherParts, () => Buffer.alloc(0)));
  await assert.rejects((await testbed.open("sites")).has("news.example"), { reason: "INCONSISTENT" });
});

test("after the hints have broken off, the next lookup fetches only the missing ones", async () => {
  const series = await testbed.open("sites");
  proxy.handler = async ({ method }, forward) => {
    const reply = await forward();
    // A tiny part's hint is one message, which follows five bytes of its frame.
    return method === "GetHint" ? { ...reply, body: reply.body.subarray(0, 5 + reply.body.readUint32BE(1)) } : reply;
  };
  await assert.rejects(series.has("filler-1.example"), { reason: "FOREIGN" });
  proxy.reset();
  assert.equal(await series.has("filler-1.example"), true);
  assert.deepEqual(askedParts("GetHint"), [parts.slice(1)]);
});

test("a server that ends the hints without sending any is not asked again", async () => {
  proxy.handler = async ({ method }, forward) => {
    const { headers, ...reply } = await forward();
    return method === "GetHint" ? { status: 200, headers: { ...headers, "grpc-status": 0 } } : { headers, ...reply };
  };
  const message = /the hint is invalid: it ends too early/;
  await assert.rejects((await testbed.open("sites")).has("news.example"), { reason: "INCONSISTENT", message });
  assert.equal(proxy.bodies("GetHint").length, 1);
});

test("a mirror of the last release answers one query for all parts", async (context) => {
  const mirror = releasedServer(context, process.env.RELEASED_PROGRAMS);
  await mirror.startMirror("*", node, "sites");
  const { relay, series } = await openAt(context, mirror, testbed.publicKey);
  assert.equal(await series.has("news.example"), false);
  assert.equal(relay.bodies("Query").length, 1);
  await assertAllFound(series);
});

test("a server that sends only the first part's hint is to be updated", async () => {
  proxy.handler = async ({ method }, forward) => {
    const reply = await forward();
    if (method !== "GetHint") return reply;
    const body = reply.body.subarray(0, 5 + reply.body.readUint32BE(1));
    return { ...reply, headers: { ...reply.headers, "grpc-status": 0 }, body };
  };
  const message = /it ends too early; update the server/;
  await assert.rejects((await testbed.open("sites")).has("news.example"), { reason: "INCONSISTENT", message });
  assert.equal(proxy.bodies("GetHint").length, 1);
});

/** A relay in front of the node, which renumbers the field `seed_of_uid`, so that each part gets a seed of its own. */
async function relayWithoutSeeds(context: TestContext): Promise<string> {
  const relay = createServer((publisher) => {
    const upstream = connect(Number(node.clientAddress.split(":")[1]), "127.0.0.1");
    for (const socket of [publisher, upstream]) socket.on("error", () => {});
    upstream.pipe(publisher);
    publisher.on("close", () => upstream.destroy());
    publisher.on("data", (data) => {
      const changed = data.toString("latin1").replaceAll("\x92\x01\x20", (tag, at, all) => {
        return /^[0-9a-f]{32}/.test(all.slice(at + tag.length)) ? "\xfa\x07\x20" : tag;
      });
      upstream.write(changed, "latin1");
    });
  });
  context.after(() => relay.close());
  await once(relay.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(relay.address() as AddressInfo).port}`;
}

test("the parts of a list that was stored with several seeds get their own queries, all at once", async (context) => {
  const endpoint = `--endpoints=${await relayWithoutSeeds(context)}`;
  await testbed.publish("seeds", NAMES.slice(0, 4_000), endpoint, "--no-discovery");
  const series = await testbed.open("seeds");
  await assertAllFound(series);
  const count = askedParts("GetHint").flat().length;
  assert.ok(count > 1 && count < CONNECTIONS, `${count} parts`);
  const together = ["GetShape", ...Array(count).fill("Query")];
  assert.deepEqual((await roundTrips(proxy, series, [together.length]))[0], together);
});

test("if the list is deleted between two requests with queries, all verdicts come from the next one", async () => {
  await testbed.publish("daily", NAMES.slice(0, 9_000));
  await testbed.publish("daily", NAMES.slice(LISTED.length));
  proxy.handler = async ({ method }, forward) => {
    if (method === "Query" && proxy.bodies("Query").length === 2)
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
  /** The outcomes of five lookups of a new client, if the queries take this long. The fifth waits for the others. */
  const outcomesAfter = async (delayMs: number, options = {}): Promise<Set<unknown>> => {
    const client = await connectIn(visitor, proxy.url, options);
    const { isHeld, release } = holdQueries(4);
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
