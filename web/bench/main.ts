/**
 * `make bench PARTS=browser`: the size of the package; the latency, bytes and round trips from a URL to its verified
 * verdict in a million domains; and the time and bytes of many keys in a list that is open for download. The argument is the
 * report's path.
 */

import type { Browser, Page } from "playwright-core";
import { LocalNode } from "../demo/local-node.js";
import { connectIn, seriesIn, servePackage, startChromium } from "../tests/chromium.js";
import { SlowLink } from "../tests/slow-link.js";
import { Report } from "./report.js";
import { compressedPackageBytes } from "./size.js";
import { visit } from "./visits.js";

const ENTRIES = 1_000_000;
/** Each crowded suffix makes the manifest longer. 469,000 names of real blocklists had 407. */
const HOSTING_SERVICES = 1_000;
/** The guards for a check: the bodies of its requests and responses, and its round trips, including preflights. */
const GUARDS = { first: { kilobytes: 75, roundTrips: 2 }, further: { kilobytes: 50, roundTrips: 1 } };
const LOOPBACK_TARGET_MS = 200;
const ROUND_TRIP_MS = 80;
const BITS_PER_SECOND = 10e6;
/** Round trips are counted on a longer link, where even a slow machine has sent its query before another response arrives. */
const COUNTING_ROUND_TRIP_MS = 400;
/** A call that justifies a download. The guard, in MB, is for the fingerprints of the manual's table of sizes. */
const MANY = {
  keys: 1_000,
  entries: 10_000,
  lists: [
    { access: "closed", fingerprintBytes: 5 },
    { access: "open", fingerprintBytes: 5, guard: 0.6 },
    { access: "open", fingerprintBytes: 10 },
  ],
};

function median(figures: number[]): number {
  return figures.toSorted((a, b) => a - b)[figures.length >> 1] ?? Number.NaN;
}

/** Checks URLs in a million domains, from pages of this origin. */
async function checkUrls(report: Report, browser: Browser, origin: string): Promise<void> {
  const node = new LocalNode();
  try {
    await node.start(origin);
    const publicKey = await node.createKey("sites.key");
    const sites = Array.from({ length: ENTRIES }, (_, index) => {
      const service = index % 10 === 9 ? `.hosting-${Math.floor(index / 10) % HOSTING_SERVICES}` : "";
      return `site-${index}${service}.example`;
    });
    await node.publish("sites", sites, "--keys=domain", "--sign-with=sites.key");
    const settings = { url: `http://${node.webAddress}`, series: "sites", publicKey };
    const visitOverLink = async (roundTripMs: number, visitors: number, furtherChecks: number) => {
      const link = new SlowLink({ roundTripMs, bitsPerSecond: { up: BITS_PER_SECOND, down: BITS_PER_SECOND } });
      const url = await link.to(node.webAddress);
      return visit(browser, origin, { ...settings, url }, { visitors, furtherChecks, link }).finally(() => link.stop());
    };
    const near = await visit(browser, origin, settings, { visitors: 12, furtherChecks: 20 });
    const distant = await visitOverLink(ROUND_TRIP_MS, 9, 5);
    const counted = await visitOverLink(COUNTING_ROUND_TRIP_MS, 3, 3);
    for (const which of ["first", "further"] as const) {
      const name = (measure: string) => `${which} check in a browser: ${measure}`;
      const roundTrips = median(counted[which].map((check) => check.roundTrips));
      if (roundTrips === 0) throw new Error(`a ${which} check did not use the link`);
      report.add("browser", name("round trips"), "round trips", roundTrips, { guard: GUARDS[which].roundTrips });
      report.add("browser", name("latency over the link"), "ms", median(distant[which].map((check) => check.ms)));
      const ms = median(near[which].map((check) => check.ms));
      report.add("browser", name("latency on loopback"), "ms", ms, { target: LOOPBACK_TARGET_MS });
      const bytes = near[which].reduce((sum, check) => sum + check.bytes, 0) / near[which].length;
      report.add("details", name("traffic"), "KB", bytes / 1000, { guard: GUARDS[which].kilobytes });
    }
  } finally {
    await node.stop();
  }
}

/** Checks many keys in one call, in lists that are open for download and in one that is not. */
async function checkManyKeys(report: Report, page: Page): Promise<void> {
  const node = new LocalNode();
  try {
    await node.start("*", "--public-downloads=open-5,open-10");
    const publicKey = await node.createKey("sites.key");
    const sites = Array.from({ length: MANY.entries }, (_, index) => `site-${index}.example`);
    for (const { access, fingerprintBytes, guard } of MANY.lists) {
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
      const ms = performance.now() - begun;
      if (results.some(({ verdict }) => verdict !== "listed")) throw new Error(`a key of ${name} has no match`);
      const size = (bytesSent + bytesReceived) / 1e6;
      const list = `${MANY.entries} fingerprints of ${fingerprintBytes} bytes, ${access} for download`;
      report.add("details", `${MANY.keys} keys in ${list}: traffic`, "MB", size, { guard });
      report.add("details", `${MANY.keys} keys in ${list}: time`, "ms", ms);
    }
  } finally {
    await node.stop();
  }
}

const [reportPath] = process.argv.slice(2);
if (!reportPath) throw new Error("name the report's file, or run `make bench PARTS=browser`");
const report = new Report(reportPath);
report.add("browser", "size of the package, with gzip", "KB", compressedPackageBytes() / 1000, { guard: 190 });

const site = await servePackage();
const browser = await startChromium();
try {
  await checkUrls(report, browser, site.origin);
  const page = await browser.newPage();
  await page.goto(site.origin);
  await checkManyKeys(report, page);
} finally {
  await browser.close();
  site.stop();
}
process.exitCode = report.finish();
