/** Measures the checks of new visitors, whose page has another origin than the list's server. */

import type { Browser } from "playwright-core";
import type { Settings } from "../demo/demo.js";
import type { Series } from "../src/index.js";
import type { SlowLink } from "../tests/slow-link.js";

/** What it takes from a URL to its verified verdict. */
export interface Check {
  readonly ms: number;
  readonly bytes: number;
  /** They are counted only over a link. */
  readonly roundTrips: number;
}

/** Each visitor's first check, which includes compiling the module, and all further ones. */
export type Checks = Record<"first" | "further", Check[]>;

export interface Visits {
  readonly visitors: number;
  readonly furtherChecks: number;
  /** The link that the list's URL leads through. */
  readonly link?: SlowLink;
}

/** Runs in a new page, and returns a function that checks a listed URL there. */
async function createChecker(given: Required<Settings> & { path: string }) {
  const { connect }: typeof import("../src/index.js") = await import(given.path);
  let series: Series | undefined;
  return async (key: string) => {
    const begun = performance.now();
    series ??= (await connect(given.url)).series(given.series, { publicKey: given.publicKey });
    const { matched, verified, bytesSent, bytesReceived } = await series.lookUp(key);
    if (matched === null || !verified) throw new Error(`${key} has no verified match`);
    return { ms: performance.now() - begun, bytes: bytesSent + bytesReceived };
  };
}

/** Each visitor has a new browser context, and so no cached preflight. */
export async function visit(
  browser: Browser,
  origin: string,
  settings: Required<Settings>,
  { visitors, furtherChecks, link }: Visits,
): Promise<Checks> {
  const checks: Checks = { first: [], further: [] };
  for (let visitor = 0; visitor < visitors; visitor++) {
    const page = await browser.newPage();
    await page.goto(origin);
    const checker = await page.evaluateHandle(createChecker, { ...settings, path: "/src/index.js" });
    for (let number = 0; number <= furtherChecks; number++) {
      const before = link?.roundTrips ?? 0;
      const cost = await checker.evaluate((check, key) => check(key), `https://www.site-${10 * number}.example/login`);
      checks[number === 0 ? "first" : "further"].push({ ...cost, roundTrips: (link?.roundTrips ?? 0) - before });
    }
    await page.close();
  }
  return checks;
}
