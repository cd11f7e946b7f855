/** `check` in Chromium: a result for each key. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { FILLER, Testbed } from "./testbed.js";

const NOT_A_HOST = { verdict: "invalid", problem: "not a valid host name, IP address or URL" };

const hash = (algorithm: string, password: string): string => createHash(algorithm).update(password).digest("hex");

const testbed: Testbed = new Testbed(async () => {
  const rows = ["evil.example,fraud", ...FILLER.map((name) => `${name},spam`)];
  await testbed.publish("sites", rows, "--column=1,2");
  const hashes = ["123456", ...FILLER.slice(0, 2_000)].map((password) => hash("sha1", password));
  await testbed.node.publish("breached", hashes, "--keys=hex", "--sign-with=publisher.key");
});
const { node, proxy } = testbed;

test("an invalid key gets its own result, and does not hide those of the others", async () => {
  const series = await testbed.open("sites");
  const { results, round, verified, possiblyOld, method } = await series.check([
    "#top",
    "https://www.Evil.example/a",
    "news.example",
    Uint8Array.of(0xff),
  ]);
  const listed = { verdict: "listed", matched: "evil.example", value: new TextEncoder().encode("fraud") };
  assert.deepEqual(results, [NOT_A_HOST, listed, { verdict: "unlisted" }, NOT_A_HOST]);
  assert.deepEqual([round, verified, possiblyOld, method], ["sites/1", true, false, "queries"]);
});

/** The entry that each key matches, or else its verdict. */
async function matches(name: string, keys: string[]): Promise<string[]> {
  const { results } = await (await testbed.open(name)).check(keys);
  return results.map((result) => (result.verdict === "listed" ? result.matched : result.verdict));
}

test("in a list of URLs, an entry matches its page and those below it, with one query at any depth", async () => {
  const pages = FILLER.slice(0, 5_000).map((_, index) => `https://docs.shared.example/forms/${index}`);
  const entries = ["https://evil.example/", "https://forms.example/view?id=7", ...pages];
  await node.publish("pages", entries, "--keys=url", "--sign-with=publisher.key");
  const expected = {
    "https://a.evil.example/login": "evil.example",
    "http://WWW.Docs.Shared.example:8080/forms/./%37/edit?from=mail#top": "docs.shared.example/forms/7",
    [`docs.shared.example/forms/7${"/deep".repeat(100)}`]: "docs.shared.example/forms/7",
    "https://forms.example/view?id=7&x": "forms.example/view?id=7",
    "https://forms.example/view?id=70": "unlisted",
    "https://docs.shared.example/forms/5000": "unlisted",
    "https://docs.shared.example/Forms/7": "unlisted",
    "https://docs.shared.example/": "unlisted",
    "(https://evil.example/)": "invalid",
  };
  for (const [key, match] of Object.entries(expected)) assert.deepEqual(await matches("pages", [key]), [match], key);
  const sizes = proxy.bodies("Query").map((query) => query.length);
  assert.deepEqual(sizes, Array(Object.keys(expected).length).fill(sizes[0]));
});

test("in a list of ranges, an address of either family matches, and a name is invalid", async () => {
  await node.publish("ranges", ["192.0.2.0-192.0.2.127", "2001:db8::/32"], "--keys=ip", "--sign-with=publisher.key");
  const expected = {
    "192.0.2.127": "192.0.2.0/25",
    "::ffff:192.0.2.7": "192.0.2.0/25",
    "2001:DB8::7": "2001:db8::/32",
    "192.0.2.128": "unlisted",
    "2001:db9::": "unlisted",
    "evil.example": "invalid",
  };
  assert.deepEqual(await matches("ranges", Object.keys(expected)), Object.values(expected));
});

test("an exception exempts a name within a listed domain", async () => {
  await testbed.publish("excepted", ["||ads.example^", "@@||cdn.ads.example^"]);
  const keys = ["www.ads.example", "cdn.ads.example", "a.cdn.ads.example"];
  assert.deepEqual(await matches("excepted", keys), ["ads.example", "unlisted", "unlisted"]);
});

test("a badly pasted URL is invalid in every call", async () => {
  const series = await testbed.open("sites");
  const keys = ["(https://evil.example/a)", "https://evil.example)", "“evil.example”", "https//evil.example"];
  assert.deepEqual((await series.check(keys)).results, Array(keys.length).fill(NOT_A_HOST));
  for (const key of keys) await assert.rejects(series.has(key), { reason: "INVALID_KEY" });
});

test("a hash of another length is invalid, and fails calls with two answers", async () => {
  const series = await testbed.open("breached");
  const keys = [hash("sha1", "123456"), hash("sha1", "unusual"), "123456", hash("sha256", "123456")];
  const { results } = await series.check(keys);
  const invalid = { verdict: "invalid", problem: "not a hash of 40 hexadecimal digits like the list's entries" };
  assert.deepEqual(results.slice(1), [{ verdict: "unlisted" }, invalid, invalid]);
  assert.equal(results[0]?.verdict, "listed");
  await assert.rejects(series.has("123456"), { reason: "INVALID_KEY" });
  await assert.rejects(series.getMany(keys), { reason: "INVALID_KEY", message: /key 3 is not a hash of 40/ });
});

test("a check of no keys is an error", async () => {
  const series = await testbed.open("sites");
  for (const options of [{}, { exactly: 0 }]) {
    await assert.rejects(series.check([], options), { reason: "INVALID_ARGUMENT", message: /no keys/ });
  }
});

test("listed, unlisted and invalid keys cause the same requests, and `exactly` hides their number", async () => {
  const series = await testbed.open("sites");
  await series.check(["news.example"]);
  const seen = new Set<string>();
  for (const keys of [[], ["evil.example"], ["news.example", "#top"], ["#top", "two words"]]) {
    proxy.reset();
    assert.equal((await series.check(keys, { exactly: 2 })).results.length, keys.length);
    seen.add(
      proxy.calls
        .map(({ method, body }) => `${method} ${body.length}`)
        .sort()
        .join(),
    );
  }
  assert.equal(seen.size, 1);
});

test("without a public key there is no verdict, but a value", async () => {
  await node.publish("ordinary", ["#top\t"]);
  const series = await testbed.open("ordinary", {});
  await assert.rejects(series.check(["#top"]), { reason: "INVALID_ARGUMENT", message: /publicKey/ });
  assert.deepEqual((await series.getMany(["two words", "#top"])).values, [null, new Uint8Array()]);
});

test("a failure or a wrong argument is an error of the whole call, and never a result", async () => {
  const series = await testbed.open("sites");
  await assert.rejects(series.check("evil.example" as never), { reason: "INVALID_ARGUMENT" });
  await assert.rejects(series.check(["evil.example", null as never]), { reason: "INVALID_ARGUMENT" });
  await assert.rejects(series.check(["evil.example"], { exact: 8 } as object), { reason: "INVALID_ARGUMENT" });
  await assert.rejects((await testbed.open("typo")).check(["evil.example"]), { reason: "ROUND_NOT_FOUND" });
});
