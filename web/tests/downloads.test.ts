/** Lists that are open for download, in Chromium. The proxy plays servers that refuse, break off or lie. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { LocalNode } from "../demo/local-node.js";
import { type CheckedKeys, connect } from "../src/index.js";
import { changeField, changing, type Reply } from "./proxy.js";
import { FILLER, Testbed } from "./testbed.js";

const DOWNLOAD = "DownloadEncoding";
const NAMES = FILLER.slice(0, 10_000);
/** Every other one is listed. Their queries would take more bytes than the download. */
const KEYS = alternate(60);
const CORS = { "access-control-allow-origin": "*" };
/** The field of `DownloadEncodingResponse` with the bytes. */
const PART_FIELD = 1;

const testbed: Testbed = new Testbed(
  () => testbed.publish("sites", NAMES, "--fingerprint-bytes=5"),
  "--public-downloads=sites,daily,ordinary,huge,split",
);
const { node, proxy } = testbed;

function alternate(count: number): string[] {
  return NAMES.slice(0, count).map((name, index) => (index % 2 === 0 ? name : `not-${name}`));
}

/** Checks the results of keys from `alternate`, and returns the method. */
function assertRight({ results, method }: CheckedKeys, count = KEYS.length): string {
  assert.deepEqual(
    results.map(({ verdict }) => verdict),
    Array.from({ length: count }, (_, index) => (index % 2 === 0 ? "listed" : "unlisted")),
  );
  return method;
}

const methods = (): string[] => proxy.calls.map((call) => call.method);

test("1,000 keys among 10,000 short fingerprints take at most 0.6 MB, and later calls only ask for the list", async () => {
  const series = await testbed.open("sites");
  const checked = await series.check(alternate(1_000));
  assert.deepEqual([assertRight(checked, 1_000), checked.verified], ["download", true]);
  const bytes = checked.bytesSent + checked.bytesReceived;
  assert.ok(bytes > 100_000 && bytes <= 600_000, `${bytes} bytes`);

  assert.equal(await series.has(`https://www.${NAMES[7]}/`), true);
  await assert.rejects(series.has("two words"), { reason: "INVALID_KEY" });
  assert.deepEqual(methods(), ["GetShape", DOWNLOAD, "GetShape", "GetShape"]);
});

test("only one call can justify a download, and `exactly` counts in place of its keys", async () => {
  const series = await testbed.open("sites");
  for (let call = 0; call < 10; call++) assert.equal((await series.check(KEYS.slice(0, 4))).method, "queries");
  for (const keys of [[], ["#top"], KEYS]) {
    proxy.reset();
    await (await testbed.open("sites")).check(keys, { exactly: KEYS.length });
    assert.deepEqual(methods(), ["GetShape", DOWNLOAD]);
  }
});

test("a list that is not open for download, or has over 32 MB, is queried", async () => {
  await testbed.publish("closed", NAMES);
  assert.equal(assertRight(await (await testbed.open("closed")).check(KEYS)), "queries");

  const rows = NAMES.slice(0, 4_000).map((name) => `${name}\t${"x".repeat(8_000)}`);
  await node.publish("huge", rows);
  // The first query shows the choice, and spares the test the others.
  proxy.handler = async ({ method }, forward) => (method === "Query" ? { status: 500, headers: CORS } : forward());
  await assert.rejects((await testbed.open("huge", {})).getMany([], { exactly: 10_000 }), { reason: "FOREIGN" });
  assert.deepEqual(proxy.bodies(DOWNLOAD), []);
});

test("calls at the same time share one download, also of a list that is not hashed", async () => {
  await node.publish("ordinary", [`${KEYS[0]}\tfraud`]);
  const series = await testbed.open("ordinary", {});
  const lookups = await Promise.all([1, 2, 3, 4, 5].map(() => series.getMany(KEYS)));
  const expected = KEYS.map((_, index) => (index === 0 ? new TextEncoder().encode("fraud") : null));
  for (const { values } of lookups) assert.deepEqual(values, expected);
  assert.deepEqual([proxy.bodies(DOWNLOAD).length, proxy.bodies("Query")], [1, []]);
});

test("a download answers only for its own list, and is dropped with it", async () => {
  await testbed.publish("daily", NAMES);
  const series = await testbed.open("daily");
  assert.equal(assertRight(await series.check(KEYS)), "download");
  const first = async (): Promise<unknown[]> => {
    const { results, method } = await series.check(KEYS.slice(0, 1));
    return [results[0]?.verdict, method];
  };
  await testbed.publish("daily", NAMES.slice(1));
  assert.deepEqual(await first(), ["unlisted", "queries"]);
  await node.control(["series", "rollback", "daily", "--yes"]);
  assert.deepEqual(await first(), ["listed", "queries"]);
});

test("a damaged download is an error for every key, and is not kept", async () => {
  const series = await testbed.open("sites");
  const flip = (bytes: Buffer): Buffer => Buffer.from(bytes.map((byte, index) => (index === 1_000 ? ~byte : byte)));
  const damages = [flip, (bytes: Buffer) => bytes.subarray(1), (bytes: Buffer) => Buffer.concat([bytes, bytes])];
  for (const damage of damages) {
    proxy.handler = changing(DOWNLOAD, (message) => changeField(message, PART_FIELD, damage));
    await assert.rejects(series.check(KEYS), { reason: "INCONSISTENT", message: /the encoding is invalid/ });
  }
  proxy.reset();
  assert.equal(assertRight(await series.check(KEYS)), "download");
});

test("a call sends queries if the download is refused or has no route", async () => {
  const refusal = (code: number, more = {}): Reply => ({
    status: 200,
    headers: {
      ...CORS,
      ...more,
      "access-control-expose-headers": "*",
      "content-type": "application/grpc-web+proto",
      "grpc-status": code,
    },
  });
  const cases: [string, Reply, number][] = [
    ["a proxy without the route, but with CORS headers", { status: 404, headers: CORS }, 1],
    ["a proxy without the route, and so without CORS headers", { status: 404 }, 3],
    ["a server that forbids it", refusal(7), 1],
    ["a server with too many downloads", refusal(8, { "grpc-retry-pushback-ms": 1_000 }), 1],
  ];
  for (const [name, reply, attempts] of cases) {
    proxy.reset();
    proxy.handler = async ({ method }, forward) => (method === DOWNLOAD ? reply : forward());
    assert.equal(assertRight(await (await testbed.open("sites")).check(KEYS)), "queries", name);
    assert.equal(proxy.bodies(DOWNLOAD).length, attempts, name);
  }
});

test("a download that breaks off or falls silent continues where it was", async () => {
  const whole = (await (await testbed.open("sites")).check(KEYS)).bytesReceived;
  for (const fault of ["breaks off", "falls silent"]) {
    let downloads = 0;
    const interruptOnce: typeof fetch = async (url, options) => {
      const response = await fetch(url, options);
      if (!`${url}`.endsWith(DOWNLOAD) || ++downloads > 1) return response;
      const bytes = Buffer.from(await response.arrayBuffer());
      // The first message with its header, and a little of the second.
      const start = bytes.subarray(0, bytes.readUint32BE(1) + 100);
      const body = new ReadableStream({
        start: (controller) => controller.enqueue(start),
        pull: (controller) => (fault === "breaks off" ? controller.error(new Error(fault)) : undefined),
      });
      return new Response(body, response);
    };
    const client = await connect(proxy.url, { fetch: interruptOnce, timeoutMs: 15_000 });
    const checked = await client.series("sites", { publicKey: testbed.publicKey }).check(KEYS);
    assert.deepEqual([assertRight(checked), downloads], ["download", 2], fault);
    assert.ok(checked.bytesReceived < whole + 200, `${checked.bytesReceived} bytes instead of ${whole}`);
  }
});

test("servers that differ in whether they allow downloads share the hint and the download", async (context) => {
  const mirror = new LocalNode();
  context.after(() => mirror.stop());
  await mirror.startMirror("*", node, "sites");
  const sent: string[] = [];
  let server = node;
  const balance: typeof fetch = (url, options) => {
    sent.push(`${url}`.split("/").pop() ?? "");
    return fetch(`${url}`.replace(node.webAddress, server.webAddress), options);
  };
  const series = (await connect(`http://${node.webAddress}`, { fetch: balance })).series("sites", {
    publicKey: testbed.publicKey,
  });
  for (server of [mirror, node, mirror]) assert.equal(await series.has(`${KEYS[0]}`), true);
  assert.equal(sent.filter((method) => method === "GetHint").length, 1);
  const found = [];
  for (server of [mirror, node, mirror]) found.push(assertRight(await series.check(KEYS)));
  assert.deepEqual(found, ["queries", "download", "download"]);
});

test("all parts of a list are downloaded", async () => {
  await node.control(["cluster", "limits", "max_bytes_per_round=65536"]);
  await testbed.publish("split", NAMES);
  assert.equal(assertRight(await (await testbed.open("split")).check(KEYS, { exactly: 1_000 })), "download");
  assert.ok(proxy.bodies(DOWNLOAD).length > 1, "the list has one part");
});
