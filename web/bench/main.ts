/**
 * `make bench-browser`: the size of the package, the time and bytes from a URL to its verified verdict in a million domains, and
 * those of many keys in a list that is open for download.
 */

import type { Page } from "playwright-core";
import { Demo } from "../demo/demo.js";
import { LocalNode } from "../demo/local-node.js";
import { connectIn, seriesIn, startChromium } from "../tests/chromium.js";
import { compressedPackageBytes } from "./size.js";

const VISITORS = 11;
/** The goals for the bodies of a check's requests and responses, in KB. */
const GOALS = { first: 75, further: 50 };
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

/** Runs in a new page. Returns the milliseconds for a first and a further check, how many were in calls, and the bytes. */
async function visit(): Promise<{ total: number; calls: number; bytes: number }[]> {
  const settings = await (await fetch("/settings")).json();
  let calls = 0;
  const timedFetch: typeof fetch = async (url, options) => {
    const begun = performance.now();
    const response = await fetch(url, options);
    calls += performance.now() - begun;
    return response;
  };
  const library = "/src/index.js";
  const { connect }: typeof import("../src/index.js") = await import(library);
  const results = [];
  // The first lookup includes compiling the module.
  let begun = performance.now();
  const client = await connect(settings.url, { fetch: timedFetch });
  const series = client.series(settings.series, { publicKey: settings.publicKey });
  for (const key of ["https://www.phishing.example/login", "https://a.b.c.d.e.site-7.example/"]) {
    const { matched, verified, bytesSent, bytesReceived } = await series.lookUp(key);
    if (matched === null || !verified) throw new Error(`${key} has no verified match`);
    results.push({ total: performance.now() - begun, calls, bytes: bytesSent + bytesReceived });
    [begun, calls] = [performance.now(), 0];
  }
  return results;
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

const bytes = compressedPackageBytes();
console.log(`the package with its WebAssembly, with gzip: ${Math.round(bytes / 1000)} KB ${judge(bytes / 1000, 180)}`);

const demo = new Demo();
const browser = await startChromium();
try {
  const address = await demo.start(0);
  const visits = [];
  for (let visitor = 0; visitor < VISITORS; visitor++) {
    const page = await browser.newPage();
    await page.goto(address);
    visits.push(await page.evaluate(visit));
    await page.close();
  }
  for (const [index, [name, goal]] of Object.entries(GOALS).entries()) {
    const checks = visits.flatMap((checks) => checks[index] ?? []);
    const typical = (part: "total" | "calls" | "bytes"): number => median(checks.map((check) => check[part]));
    const time = `${typical("total").toFixed(0)} ms, of which calls ${typical("calls").toFixed(0)}`;
    const size = typical("bytes") / 1000;
    console.log(
      `a ${name} verified check: ${size.toFixed(1)} KB ${judge(size, goal)}; ${time} ${judge(typical("total"), 200)}`,
    );
  }
  const page = await browser.newPage();
  await page.goto(address);
  await checkManyKeys(page);
} finally {
  await browser.close();
  await demo.stop();
}
