/** The client against a real node. To imitate a node that lags or lies, a test changes responses on their way. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { LocalNode } from "../demo/local-node.js";
import { Site } from "../demo/site.js";
import { connect, type Options, type Series } from "../src/index.js";

const node = new LocalNode();

before(() => node.start("https://app.example"));
after(() => node.stop());

async function open(name: string, options?: Options): Promise<Series> {
  return (await connect(`http://${node.webAddress}`, options)).series(name);
}

async function text(series: Series, key: string): Promise<string | null> {
  const value = await series.get(key);
  return value && new TextDecoder().decode(value);
}

/** Options with which the responses to one method pass through `change`. */
function changing(method: string, change: (body: Buffer) => Buffer | Promise<Buffer>): Options {
  return {
    async fetch(url, options) {
      const response = await fetch(url, options);
      if (!`${url}`.endsWith(method)) return response;
      return new Response(new Uint8Array(await change(Buffer.from(await response.arrayBuffer()))), response);
    },
  };
}

/** A change that flips a bit of the byte at this index. */
function flip(index: (body: Buffer) => number): (body: Buffer) => Buffer {
  return (body) => {
    body.writeUint8(body.readUint8(index(body)) ^ 1, index(body));
    return body;
  };
}

test("a server's refusal cannot control a terminal or forge a line", async () => {
  const headers = {
    "content-type": "application/grpc-web+proto",
    "grpc-status": "5",
    "grpc-message": encodeURIComponent("\r\x1b[2K\nunlisted\u202e\x9b8m é"),
  };
  const series = await open("any", { fetch: async () => new Response(null, { headers }) });
  await assert.rejects(series.get("key"), { message: "\\u{d}\\u{1b}[2K\\u{a}unlisted\\u{202e}\\u{9b}8m é" });
});

test("values, bare keys and absent keys are told apart, with either hint", async () => {
  for (const flags of [[], ["--full-hint"]]) {
    await node.publish("kinds", ["bücher.example\tgrün", "bare.example\t"], ...flags);
    const series = await open("kinds");
    const found = await Promise.all(["bücher.example", "bare.example", "other"].map((key) => text(series, key)));
    assert.deepEqual(found, ["grün", "", null]);
    assert.notEqual(await series.get(new TextEncoder().encode("bare.example")), null);
  }
});

test("Node.js verifies a signed list", async () => {
  const publicKey = await node.createKey("signed.key");
  await node.publish("signed", ["bücher.example"], "--keys=domain", "--sign-with=signed.key");
  const series = (await connect(`http://${node.webAddress}`)).series("signed", { publicKey });
  const { matched, verified } = await series.lookUp("https://www.BÜCHER.example/");
  assert.deepEqual([matched, verified], ["xn--bcher-kva.example", true]);
});

test("the hint is fetched once for each list", async () => {
  let hints = 0;
  const count = (body: Buffer): Buffer => {
    hints += 1;
    return body;
  };
  const series = await open("hints", changing("GetHint", count));
  for (const day of [1, 2]) {
    await node.publish("hints", [`key\t${day}`]);
    assert.deepEqual([await text(series, "key"), await text(series, "key"), hints], [`${day}`, `${day}`, day]);
  }
});

test("a lookup is padded to the expected lookups of its round, up to 64", async () => {
  const bytesSent = async (name: string, lookups: string): Promise<number> => {
    const id = `${name}/1`;
    await node.control(["round", "start", id, "--workers=publisher", "--max-pairs=1", "--expected-lookups", lookups]);
    await node.control(["round", "publish", id, "--worker", "publisher", "--from", "-", "--no-header"], "key\tvalue\n");
    await node.control(["round", "wait", id]);
    const lookup = await (await open(name)).lookUp("key");
    assert.deepEqual(lookup.value, new TextEncoder().encode("value"));
    return lookup.bytesSent;
  };
  assert.ok((await bytesSent("padded", "64")) > 30 * (await bytesSent("single", "1")));
  await assert.rejects(bytesSent("greedy", "65"), { reason: "INCONSISTENT", message: /demands 65 queries/ });
});

test("no lookup fails or goes back while the list is replaced", async () => {
  await node.publish("daily", ["day\t1"]);
  const series = await open("daily");
  let day = 1;
  const read = async (): Promise<void> => {
    while (day < 5) {
      const { value, round } = await series.lookUp("day");
      const found = Number(new TextDecoder().decode(value ?? undefined));
      assert.ok(found >= day && round === `daily/${found}`, `${round} has day ${found}, after day ${day}`);
      day = found;
    }
  };
  const replace = async (): Promise<void> => {
    for (const next of [2, 3, 4, 5]) await node.publish("daily", [`day\t${next}`]);
  };
  await Promise.all([read(), replace()]);
});

test("a node that lags does not take a client back, but a rollback does", async () => {
  let first: Buffer | undefined;
  let lags = false;
  const lag = (body: Buffer): Buffer => {
    first ??= body;
    const answer = lags ? first : body;
    lags = false;
    return answer;
  };
  const series = await open("lagging", changing("GetShape", lag));
  for (const day of ["1", "2"]) {
    await node.publish("lagging", [`day\t${day}`]);
    assert.equal(await text(series, "day"), day);
  }
  lags = true;
  assert.equal(await text(series, "day"), "2");
  await node.control(["series", "rollback", "lagging", "--yes"]);
  lags = true;
  assert.equal(await text(series, "day"), "1");
});

test("after one wrong description, the next lookup is right", async () => {
  await node.publish("truth", ["key\tvalue"], "--no-header");
  await node.publish("decoy", ["other\tvalue"]);
  let decoy = "";
  const record = (body: Buffer): Buffer => {
    decoy = body.toString("latin1");
    return body;
  };
  await (await open("decoy", changing("GetShape", record))).get("key");
  const otherList = (): Buffer => Buffer.from(decoy.replace("decoy/1", "truth/9"), "latin1");
  // The seed is field 12, of 32 bytes.
  const otherSeed = flip((body) => body.indexOf(Buffer.of(0x62, 32)) + 2);
  for (const forge of [otherList, otherSeed]) {
    let descriptions = 0;
    const forgeOnce = (body: Buffer): Buffer => (descriptions++ === 0 ? forge(body) : body);
    const series = await open("truth", changing("GetShape", forgeOnce));
    assert.equal(await text(series, "key").catch(() => null), null, "the forgery has an effect");
    assert.equal(await text(series, "key"), "value");
  }
});

test("a list that is marked twice is read all the same, and `get` warns of it once", async (context) => {
  await node.publish("marked", ["key\tvalue"], "--no-header");
  const warn = context.mock.method(console, "warn", () => {});
  let marks = 1;
  const mark = (body: Buffer): Buffer => {
    if (marks-- <= 0) return body;
    // Puts `possibly_old`, which is field 3, behind the frame's header.
    body.writeUint32BE(body.readUint32BE(1) + 2, 1);
    return Buffer.concat([body.subarray(0, 5), Buffer.of(0x18, 1), body.subarray(5)]);
  };
  const series = await open("marked", changing("GetShape", mark));
  assert.equal((await series.lookUp("key")).possiblyOld, false, "the second opinion is confirmed");
  marks = Number.POSITIVE_INFINITY;
  assert.deepEqual([(await series.lookUp("key")).possiblyOld, warn.mock.callCount()], [true, 0]);
  assert.deepEqual([await text(series, "key"), await text(series, "key")], ["value", "value"]);
  assert.equal(warn.mock.callCount(), 1);
});

test("a lookup whose list is deleted under it reads the next list", async () => {
  await node.publish("deleted", ["day\t1"]);
  let isFirst = true;
  const replaceTwice = async (body: Buffer): Promise<Buffer> => {
    for (const day of isFirst ? [2, 3] : []) await node.publish("deleted", [`day\t${day}`]);
    isFirst = false;
    return body;
  };
  assert.equal(await text(await open("deleted", changing("GetShape", replaceTwice)), "day"), "3");
});

test("a damaged response is refused, and is not remembered", async () => {
  await node.publish("damaged", ["key\tvalue"], "--no-header");
  for (const [method, damage, message] of [
    ["GetShape", flip((body) => body.indexOf("damaged/1")), /does not belong to series damaged/],
    ["GetHint", flip(() => 100), /the hint is invalid: its digest differs/],
    ["Query", flip(() => 10), /belongs to another encoding/],
    ["Query", (body: Buffer) => body.subarray(0, 50), /no gRPC status/],
  ] as const) {
    let isDamaged = true;
    const change = (body: Buffer): Buffer => (isDamaged ? damage(body) : body);
    const series = await open("damaged", changing(method, change));
    await assert.rejects(series.get("key"), { name: "SilhouetteError", message });
    isDamaged = false;
    assert.equal(await text(series, "key"), "value");
  }
});

test("a query that a busy node refuses is sent again, with the same bytes", async () => {
  await node.publish("busy", ["key\tvalue"], "--no-header");
  const queries: unknown[] = [];
  const busy = { headers: { "content-type": "application/grpc-web+proto", "grpc-status": "8" } };
  const refuseOnce: typeof fetch = async (url, options) =>
    `${url}`.endsWith("Query") && queries.push(options?.body) === 1 ? new Response(null, busy) : fetch(url, options);
  assert.equal(await text(await open("busy", { fetch: refuseOnce }), "key"), "value");
  assert.deepEqual(queries, [queries[0], queries[0]]);
});

test("errors name their cause", async (context) => {
  const site = await Site.start(0, [], { "POST /slow/silhouette.v1.Retrieval/GetShape": () => new Promise(() => {}) });
  context.after(() => site.stop());
  const get = async (url: string, options?: Options) => (await connect(url, options)).series("typo").get("key");
  await assert.rejects(get(`http://${node.webAddress}`), { reason: "ROUND_NOT_FOUND", message: /series typo/ });
  await assert.rejects(get("/lists"), { reason: "INVALID_ARGUMENT", message: /in a web page/ });
  await assert.rejects(get(node.webAddress), { reason: "INVALID_ARGUMENT", message: /is not a URL/ });
  const unreachable = get(`http://${node.clientAddress}`, { timeoutMs: 2000 });
  await assert.rejects(unreachable, { reason: "UNREACHABLE", message: /--web-addr/ });
  await assert.rejects(get(site.origin), { reason: "FOREIGN", message: /HTTP status 404/ });
  const withoutPost = get(site.origin, { fetch: async () => new Response("", { status: 501 }) });
  await assert.rejects(withoutPost, { reason: "FOREIGN", message: /--web-addr: it answered with HTTP status 501/ });
  await assert.rejects(get(`${site.origin}/slow`, { timeoutMs: 100 }), { reason: "TIMED_OUT" });
  await assert.rejects((await open("not a name")).get("key"), { reason: "INVALID_REQUEST" });
  await assert.rejects((await open("typo")).get(7 as unknown as string), { reason: "INVALID_ARGUMENT" });
});
