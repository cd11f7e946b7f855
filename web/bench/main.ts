/**
 * `make bench-browser`: the size of the package, the time and bytes from a URL to its verified verdict in a million domains,
 * that time beside the last release's package, and the time and bytes of many keys in a list that is open for download.
 */

import type { Browser, Page } from "playwright-core";
import { LocalNode } from "../demo/local-node.js";
import { connectIn, seriesIn, servePackage, startChromium, unpackRelease } from "../tests/chromium.js";
import { compressedPackageBytes } from "./size.js";
import { visitInPairs } from "./visits.js";

const RELEASE = "0.5";
const ENTRIES = 1_000_000;
/** Each crowded suffix makes the manifest longer. 469,000 names of real blocklists had 407. */
const HOSTING_SERVICES = 1_000;
/** The goals for a check: the bodies of its requests and responses, its time, and that time beside the release's. */
const GOALS = { kilobytes: { first: 75, further: 50 }, ms: 200, ratio: 0.75 };
/** A call that justifies a download. The goal, in MB, is for the fingerprints of the manual's table of sizes. */
const MANY = {
  keys: 1_000,
  entries: 10_000,
  lists: [
    { access: "closed", fingerprintBytes: 5 },
    { access: "open", fingerprintBytes: 5, goal: 0.6 },
    { access: "open", fingerprintBytes: 10 },
  ],
};

function median(figures: number[]): number {
  return figures.toSorted((a, b) => a - b)[figures.length >> 1] ?? Number.NaN;
}

/** Describes a goal. If the figure misses it, the benchmark fails once it has measured the rest. */
function judge(figure: number, most: number): string {
  const isMet = figure <= most;
  if (!isMet) process.exitCode = 1;
  return `[at most ${most}: ${isMet ? "met" : "MISSED"}]`;
}

/** Checks URLs in a million domains, which the last release can read too. */
async function checkBesideRelease(browser: Browser): Promise<void> {
  const node = new LocalNode();
  const paths = { today: "/src/index.js", released: unpackRelease(RELEASE, node.folder) };
  const site = await servePackage(node.folder);
  try {
    await node.start(site.origin);
    const publicKey = await node.createKey("sites.key");
    const sites = Array.from({ length: ENTRIES }, (_, index) => {
      const service = index % 10 === 9 ? `.hosting-${Math.floor(index / 10) % HOSTING_SERVICES}` : "";
      return `site-${index}${service}.example`;
    });
    await node.publish("sites", sites, "--keys=domain", "--sign-with=sites.key");
    const settings = { url: `http://${node.webAddress}`, series: "sites", publicKey };
    const pairs = await visitInPairs(browser, site.origin, paths, settings);
    for (const name of ["first", "further"] as const) {
      const size = median(pairs.map(({ today }) => today[name].bytes)) / 1000;
      const ms = median(pairs.map(({ today }) => today[name].ms));
      const time = `${ms.toFixed(1)} ms ${judge(ms, GOALS.ms)}`;
      console.log(`a ${name} verified check: ${size.toFixed(1)} KB ${judge(size, GOALS.kilobytes[name])}; ${time}`);
      const ratios = pairs.map(({ today, released }) => today[name].ms / released[name].ms);
      const ratio = `${median(ratios).toFixed(2)} times as long as with the package of ${RELEASE}`;
      const range = `${ratios.length} pairs from ${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
      console.log(`  ${ratio} ${judge(median(ratios), GOALS.ratio)}; ${range}`);
    }
  } finally {
    site.stop();
    await node.stop();
  }
}

/** Checks many keys in one call, in lists that are open for download and in one that is not. */
async function checkManyKeys(page: Page): Promise<void> {
  const node = new LocalNode();
  try {
    await node.start("*", "--public-downloads=open-5,open-10");
    const publicKey = await node.createKey("sites.key");
    const sites = Array.from({ length: MANY.entries }, (_, index) => `site-${index}.example`);
    for (const { access, fingerprintBytes, goal } of MANY.lists) {
      const name = `${access}-${fingerprintBytes}`;
      await node.publish(
        name,
        sites,
        "--keys=domain",
        "--sign-with=sites.key",
        `--fingerprint-bytes=${fingerprintBytes}`,
      );
      const series = seriesIn(await connectIn(page, `http://${node.webAddress}`), name, { publicKey });
      const begun = performance.now();
      const { results, bytesSent, bytesReceived } = await series.check(sites.slice(0, MANY.keys));
      const time = `${(performance.now() - begun).toFixed(0)} ms`;
      if (results.some(({ verdict }) => verdict !== "listed")) throw new Error(`a key of ${name} has no match`);
      const size = (bytesSent + bytesReceived) / 1e6;
      const list = `${MANY.entries} fingerprints of ${fingerprintBytes} bytes, ${access} for download`;
      console.log(`${MANY.keys} keys in ${list}: ${size.toFixed(2)} MB${goal ? ` ${judge(size, goal)}` : ""}; ${time}`);
    }
  } finally {
    await node.stop();
  }
}

const kilobytes = compressedPackageBytes() / 1000;
console.log(`the package with its WebAssembly, with gzip: ${Math.round(kilobytes)} KB ${judge(kilobytes, 190)}`);

const site = await servePackage();
const browser = await startChromium();
try {
  await checkBesideRelease(browser);
  const page = await browser.newPage();
  await page.goto(site.origin);
  await checkManyKeys(page);
} finally {
  await browser.close();
  site.stop();
}
