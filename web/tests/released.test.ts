/** The package of release 0.4 against today's node, in Chromium. Never pack it again: pages in use have these bytes. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { LocalNode } from "../demo/local-node.js";
import { Site } from "../demo/site.js";
import type { Series } from "../src/index.js";
import { startChromium } from "./chromium.js";

const node = new LocalNode();
let site: Site;
let browser: Browser;

before(async () => {
  const folder = join(node.folder, "site");
  mkdirSync(folder);
  execFileSync("tar", ["-xzf", "tests/silhouette-client-0.4.0.tgz", "-C", folder]);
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
async function open(name: string): Promise<(key: string) => Promise<unknown>> {
  const page = await browser.newPage();
  await page.goto(site.origin);
  const series = await page.evaluateHandle(
    async ({ path, url, name }): Promise<Series> => (await (await import(path)).connect(url)).series(name),
    { path: "/package/build/src/index.js", url: `http://${node.webAddress}`, name },
  );
  const get = (series: Series, key: string): Promise<unknown> =>
    series.get(key).then(
      (value) => value && new TextDecoder().decode(value),
      ({ reason }) => ({ reason }),
    );
  return (key) => series.evaluate(get, key);
}

test("a page of 0.4 reads values, bare keys and absent keys, with either hint", async () => {
  const get = await open("kinds");
  for (const flags of [[], ["--full-hint"]]) {
    await node.publish("kinds", ["listed\tmalware", "bare\t"], ...flags);
    assert.deepEqual(await Promise.all(["listed", "bare", "absent"].map(get)), ["malware", "", null]);
  }
});

test("a page of 0.4 follows replacements, a rollback and the deletion of its series", async () => {
  const get = await open("daily");
  for (const day of ["1", "2", "3"]) {
    await node.publish("daily", [`day\t${day}`]);
    assert.equal(await get("day"), day);
  }
  await node.control(["series", "rollback", "daily", "--yes"]);
  assert.equal(await get("day"), "2");
  await node.control(["series", "delete", "daily", "--yes"]);
  assert.deepEqual(await get("day"), { reason: "ROUND_NOT_FOUND" });
});

test("a page of 0.4 refuses a hashed list, and gives no verdict", async () => {
  await node.publish("hashed", ["listed.example"], "--keys=domain");
  const get = await open("hashed");
  for (const key of ["listed.example", "absent.example"])
    assert.deepEqual(await get(key), { reason: "CLIENT_TOO_OLD" });
});
