/** The released package against today's node, in Chromium. Never pack it again: pages in use have these bytes. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { LocalNode } from "../demo/local-node.js";
import { Site } from "../demo/site.js";
import type { Series, SeriesOptions } from "../src/index.js";
import { startChromium, unpackRelease } from "./chromium.js";

const node = new LocalNode();
let site: Site;
let browser: Browser;
/** The path of the released package. */
let path: string;

before(async () => {
  const folder = join(node.folder, "site");
  path = unpackRelease("0.10", folder);
  writeFileSync(join(folder, "index.html"), "<!doctype html>");
  site = await Site.start(0, [folder]);
  await node.start(site.origin);
  browser = await startChromium();
});

after(async () => {
  await browser?.close();
  site?.stop();
  await node.stop();
});

/** Opens a series in a new page. Returns a function that gives a key's value, or the reason of the error. */
async function open(name: string, options: SeriesOptions = {}): Promise<(key: string) => Promise<unknown>> {
  const page = await browser.newPage();
  await page.goto(site.origin);
  const series = await page.evaluateHandle(
    async ({ path, url, name, options }): Promise<Series> =>
      (await (await import(path)).connect(url)).series(name, options),
    { path, url: `http://${node.webAddress}`, name, options },
  );
  const get = (series: Series, key: string): Promise<unknown> =>
    series.get(key).then(
      (value) => value && new TextDecoder().decode(value),
      ({ reason }) => ({ reason }),
    );
  return (key) => series.evaluate(get, key);
}

test("a released page reads values, bare keys and absent keys, with either hint", async () => {
  const name = "kinds";
  const get = await open(name);
  for (const flags of [[], ["--full-hint"]]) {
    await node.publish(name, ["listed\tmalware", "bare\t"], ...flags);
    assert.deepEqual(await Promise.all(["listed", "bare", "absent"].map(get)), ["malware", "", null]);
  }
});

test("a released page follows replacements, a rollback and the deletion of its series", async () => {
  const name = "daily";
  const get = await open(name);
  for (const day of ["1", "2", "3"]) {
    await node.publish(name, [`day\t${day}`]);
    assert.equal(await get("day"), day);
  }
  await node.control(["series", "rollback", name, "--yes"]);
  assert.equal(await get("day"), "2");
  await node.control(["series", "delete", name, "--yes"]);
  assert.deepEqual(await get("day"), { reason: "ROUND_NOT_FOUND" });
});

test("a released page honours an exception in a list of URLs whose fingerprints were raised", async () => {
  const name = "raised";
  await node.publish(name, ["||ads.example^", "@@||cdn.ads.example^"], "--keys=url", "--fingerprint-bytes=5");
  const get = await open(name);
  assert.deepEqual(await Promise.all(["https://ads.example/a", "https://cdn.ads.example/a"].map(get)), ["", null]);
});

test("a released page verifies signed lists, whole and in parts, and follows a rollback", async () => {
  const [name, ownKey, otherKey] = ["signed", "own.key", "other.key"];
  await node.control(["cluster", "limits", "max_bytes_per_round=1048576"]);
  const get = await open(name, { publicKey: await node.createKey(ownKey) });
  const verdicts = (): Promise<unknown[]> => Promise.all(["https://www.good-0.example/", "bad-0.example"].map(get));
  const publish = (prefix: string, keyFile: string, ...flags: string[]): Promise<void> => {
    const sites = Array.from({ length: 3_500 }, (_, index) => `${prefix}-${index}.example`);
    return node.publish(name, sites, "--keys=domain", `--sign-with=${keyFile}`, ...flags);
  };
  await publish("good", ownKey);
  assert.deepEqual(await verdicts(), ["", null]);
  await node.control(["cluster", "limits", "max_bytes_per_round=32768"]);
  await publish("bad", ownKey);
  assert.deepEqual(await verdicts(), [null, ""]);
  await node.control(["series", "rollback", name, "--yes"]);
  assert.deepEqual(await verdicts(), ["", null]);

  await publish("bad", otherKey, `--public-key=${await node.createKey(otherKey)}`);
  assert.deepEqual(await get("bad-0.example"), { reason: "LIST_NOT_SIGNED" });
});
