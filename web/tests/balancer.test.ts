/** Two mirrors behind a real Traefik without health checks, which must be on the PATH, and visitors in Chromium. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { freeAddresses, LocalNode, waitUntilReady } from "../demo/local-node.js";
import { connectIn, type SeriesInPage, seriesIn, servePackage, startChromium } from "./chromium.js";

const LISTED = "phishing.example";
/** How many visitors look keys up at a time, and how many lookups each makes after the mirror was killed. */
const VISITORS = 4;
const LOOKUPS = 7;

/** Starts Traefik, which takes the servers in turn. Returns its URL, and a function that counts its responses 502. */
async function startTraefik(context: TestContext, folder: string, servers: LocalNode[]) {
  const [address = ""] = await freeAddresses(1);
  const [routes, log] = [join(folder, "routes.yaml"), join(folder, "access.log")];
  const loadBalancer = { servers: servers.map(({ webAddress }) => ({ url: `http://${webAddress}` })) };
  const routers = { lists: { rule: "PathPrefix(`/`)", service: "mirrors" } };
  writeFileSync(routes, JSON.stringify({ http: { routers, services: { mirrors: { loadBalancer } } } }));
  const flags = ["--global.checkNewVersion=false", "--global.sendAnonymousUsage=false", `--accessLog.filePath=${log}`];
  flags.push(`--entryPoints.web.address=${address}`, `--providers.file.filename=${routes}`);
  const traefik = spawn("traefik", flags, { cwd: folder, stdio: ["ignore", "ignore", "inherit"] });
  context.after(() => traefik.kill("SIGKILL"));
  await once(traefik, "spawn");
  assert.ok(await waitUntilReady(traefik, address), "Traefik did not start");
  return { url: `http://${address}`, badGateways: () => readFileSync(log, "utf8").split('" 502 ').length - 1 };
}

test("no lookup fails when one of two mirrors is killed, not even a visitor's first", async (context) => {
  const [node, survivor, victim] = [new LocalNode(), new LocalNode(), new LocalNode()];
  const [site, browser] = [await servePackage(), await startChromium()];
  context.after(() => Promise.all([browser.close(), site.stop(), node.stop(), survivor.stop(), victim.stop()]));
  await node.start(site.origin);
  const publicKey = await node.createKey("sites.key");
  await node.publish("sites", [LISTED], "--keys=domain", "--sign-with=sites.key");
  for (const mirror of [survivor, victim]) await mirror.startMirror(site.origin, node, "sites");
  const { url, badGateways } = await startTraefik(context, node.folder, [survivor, victim]);

  // Each page has a profile of its own, and so no cached preflight. Traefik's refusals lack CORS headers.
  const arrive = async () => {
    const page = await browser.newPage();
    await page.goto(site.origin);
    return { page, series: seriesIn(await connectIn(page, url), "sites", { publicKey }) };
  };
  const failures: string[] = [];
  const lookUp = async (series: SeriesInPage, turn: number): Promise<void> => {
    const isListed = turn % 2 === 0;
    const verdict = await series.has(isListed ? LISTED : "news.example").catch(({ message }) => message);
    if (verdict !== isListed) failures.push(`${verdict}`);
  };
  const regulars = await Promise.all(Array.from({ length: VISITORS }, arrive));
  await Promise.all(regulars.map(({ series }) => lookUp(series, 0)));
  assert.deepEqual([failures, badGateways()], [[], 0]);

  const returning = regulars.map(async ({ series }) => {
    for (let turn = 0; turn < LOOKUPS; turn++) await lookUp(series, turn);
  });
  await victim.stop();
  const arriving = regulars.map(async () => {
    for (let turn = 0; turn < LOOKUPS; turn++) {
      const { page, series } = await arrive();
      await lookUp(series, turn);
      await page.close();
    }
  });
  await Promise.all([...returning, ...arriving]);
  const lookups = 2 * VISITORS * LOOKUPS;
  context.diagnostic(`${failures.length} of ${lookups} lookups failed; Traefik answered 502 ${badGateways()} times`);
  assert.deepEqual(failures, []);
  assert.ok(badGateways() > lookups, "Traefik has stopped sending requests to the dead mirror");
});
