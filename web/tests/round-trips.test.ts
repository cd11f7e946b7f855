/** A check needs no preflight, and a further one sends its query while it asks which list is current. */

import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { LocalNode } from "../demo/local-node.js";
import { connectIn, type SeriesInPage, seriesIn } from "./chromium.js";
import { type Reply, ReverseProxy } from "./proxy.js";
import { FILLER, Testbed } from "./testbed.js";

const bed = new Testbed(() => publish("list", "listed.example"));
const { proxy, node } = bed;

// A page remembers a refusal until it is loaded again.
beforeEach(() => bed.page.reload());

function publish(series: string, entry: string, ...flags: string[]): Promise<void> {
  return bed.publish(series, [entry, ...FILLER], ...flags);
}

/**
 * Checks a key, but lets the node name its list only after it has answered the query, and `change` has happened. Returns the verdict
 * or the error's reason, and the number of different queries.
 */
async function checkDuring(series: SeriesInPage, key: string, change?: () => Promise<unknown>) {
  let onAnswer = (): void => {};
  const changed = new Promise<void>((resolve) => {
    onAnswer = resolve;
  }).then(change);
  proxy.calls = [];
  proxy.handler = ({ method }, forward) =>
    method === "GetShape" ? changed.then(forward) : forward().finally(onAnswer);
  const outcome = await series.check([key]).then(
    ({ results }) => results[0]?.verdict,
    ({ reason }) => reason,
  );
  return [outcome, new Set(proxy.bodies("Query").map((body) => body.toString("hex"))).size];
}

function simpleRequests({ calls }: ReverseProxy): string[] {
  return calls.filter(({ headers }) => headers["content-type"] === "text/plain").map(({ method }) => method);
}

test("no check needs a preflight, and a further one takes one round trip whatever its key is", async () => {
  const series = await bed.open("list");
  assert.equal(await series.has("listed.example"), true);
  assert.deepEqual(await checkDuring(series, "listed.example"), ["listed", 1]);
  assert.deepEqual(await checkDuring(series, "other.example"), ["unlisted", 1]);
  assert.deepEqual(await checkDuring(series, "#top"), ["invalid", 1]);
  assert.equal(proxy.preflights, 0);
});

test("an early answer is dropped if the list is replaced, rolled back or deleted meanwhile", async () => {
  await publish("daily", "old.example");
  const series = await bed.open("daily");
  await series.has("old.example");
  const run = (command: string) => () => node.control(["series", command, "daily", "--yes"]);
  assert.deepEqual(await checkDuring(series, "new.example", () => publish("daily", "new.example")), ["listed", 2]);
  assert.deepEqual(await checkDuring(series, "new.example", run("rollback")), ["unlisted", 2]);
  assert.deepEqual(await checkDuring(series, "old.example", run("delete")), ["ROUND_NOT_FOUND", 1]);
});

test("an early query that gets no answer does not hold up a check in the next list", async () => {
  await publish("stalled", "old.example");
  const series = await bed.open("stalled");
  await series.has("old.example");
  await publish("stalled", "new.example");
  // A request begins with its frame's header and the uid of its round.
  const start = proxy.bodies("Query")[0]?.subarray(0, 32) ?? Buffer.alloc(0);
  proxy.handler = ({ body }, forward) => (body.subarray(0, 32).equals(start) ? new Promise(() => {}) : forward());
  assert.equal(await series.has("new.example"), true);
});

test("a list whose signature has expired since the last check gets no query", async () => {
  await publish("brief", "listed.example", "--valid-for=2m");
  const series = await bed.open("brief");
  await series.has("listed.example");
  await bed.page.evaluate(() => {
    const later = Date.now() + 121_000;
    Date.now = () => later;
  });
  proxy.reset();
  await assert.rejects(series.has("listed.example"), { reason: "LIST_EXPIRED" });
  assert.deepEqual(proxy.bodies("Query"), []);
});

test("a server that has just been overloaded gets a query only after it has named its list", async () => {
  const series = await bed.open("list");
  const overloaded = (seconds: number): Reply => ({
    status: 429,
    headers: { "access-control-allow-origin": "*", "access-control-expose-headers": "*", "retry-after": `${seconds}` },
  });
  proxy.handler = async (_, forward) => (proxy.calls.length === 1 ? overloaded(0) : forward());
  await series.has("listed.example");
  proxy.reset();
  proxy.handler = async () => overloaded(proxy.calls.length < 3 ? 0 : 3_600);
  await assert.rejects(series.has("listed.example"), { reason: "FOREIGN" });
  assert.deepEqual(proxy.bodies("Query"), []);
});

const REFUSALS: Record<string, Reply> = {
  "with CORS headers": { status: 415, headers: { "access-control-allow-origin": "*" } },
  "without CORS headers": { status: 403 },
};

for (const [how, refusal] of Object.entries(REFUSALS)) {
  test(`if a proxy refuses queries in text/plain ${how}, the page falls back once`, async () => {
    proxy.handler = async ({ method, headers }, forward) =>
      method === "Query" && headers["content-type"] === "text/plain" ? refusal : forward();
    assert.equal(await (await bed.open("list")).has("listed.example"), true);
    proxy.calls = [];
    assert.equal(await (await bed.open("list")).has("listed.example"), true);
    assert.deepEqual(simpleRequests(proxy), []);
  });
}

test("at a node of the last release, the page does not fall back", async (t) => {
  const programs = process.env.RELEASED_PROGRAMS;
  assert.ok(programs, "the folder with the released programs is not set; use make ci-extras PARTS=browser");
  const [released, front] = [new LocalNode(programs), new ReverseProxy()];
  t.after(() => Promise.all([front.stop(), released.stop()]));
  await released.start("*");
  await front.start(released.webAddress, bed.site.origin);
  await released.publish("list", ["listed.example", ...FILLER], "--keys=domain");
  const series = seriesIn(await connectIn(bed.page, front.url), "list");
  assert.deepEqual([await series.has("listed.example"), await series.has("other.example")], [true, false]);
  assert.ok(simpleRequests(front).includes("Query"));
});

test("a request without a preflight is still refused if its origin is not allowed", async (t) => {
  const strict = new LocalNode();
  t.after(() => strict.stop());
  await strict.start("https://shop.example");
  const url = `http://${strict.webAddress}/silhouette.v1.Retrieval/GetShape`;
  for (const [origin, status] of Object.entries({
    "https://shop.example": 200,
    "https://other.example": 403,
    null: 403,
  })) {
    const headers = { origin, "content-type": "text/plain" };
    assert.equal((await fetch(url, { method: "POST", headers, body: new Uint8Array(5) })).status, status);
  }
});
