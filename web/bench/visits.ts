/** Times the checks of new visitors, in pairs: one with today's package, and one with that of the last release. */

import type { Browser } from "playwright-core";
import type { Settings } from "../demo/demo.js";

const PAIRS = 12;
const FURTHER_CHECKS = 20;

/** The time and bytes from a URL to its verified verdict. */
export interface Check {
  readonly ms: number;
  readonly bytes: number;
}

/** A visitor's first check, which includes compiling the module, and the mean of the further ones. */
export type Visit = Record<"first" | "further", Check>;

/** The paths of the two packages, or a visit with each. */
export type Pair<T> = Record<"today" | "released", T>;

/** Runs in a new page. */
async function visit(given: Required<Settings> & { path: string; furtherChecks: number }): Promise<Visit> {
  const { connect }: typeof import("../src/index.js") = await import(given.path);
  let begun = performance.now();
  const series = (await connect(given.url)).series(given.series, { publicKey: given.publicKey });
  const check = async (count: number): Promise<Check> => {
    let bytes = 0;
    for (let number = 1; number <= count; number++) {
      const key = `https://www.site-${10 * number}.example/login`;
      const { matched, verified, bytesSent, bytesReceived } = await series.lookUp(key);
      if (matched === null || !verified) throw new Error(`${key} has no verified match`);
      bytes += bytesSent + bytesReceived;
    }
    return { ms: (performance.now() - begun) / count, bytes: bytes / count };
  };
  const first = await check(1);
  begun = performance.now();
  return { first, further: await check(given.furtherChecks) };
}

/** Visits a site with both packages. They take turns at going first, since the machine's speed drifts. */
export async function visitInPairs(
  browser: Browser,
  origin: string,
  paths: Pair<string>,
  settings: Required<Settings>,
): Promise<Pair<Visit>[]> {
  const visitWith = async (path: string): Promise<Visit> => {
    const page = await browser.newPage();
    await page.goto(origin);
    return page.evaluate(visit, { ...settings, path, furtherChecks: FURTHER_CHECKS }).finally(() => page.close());
  };
  const pairs = [];
  while (pairs.length < PAIRS) {
    pairs.push({ today: await visitWith(paths.today), released: await visitWith(paths.released) });
    pairs.push({ released: await visitWith(paths.released), today: await visitWith(paths.today) });
  }
  return pairs;
}
