/** A node behind a proxy, and Chromium with the package, for all tests of a file. */

import { after, afterEach, before } from "node:test";
import type { Browser, Page } from "playwright-core";
import { LocalNode } from "../demo/local-node.js";
import type { Site } from "../demo/site.js";
import type { SeriesOptions } from "../src/index.js";
import { connectIn, type SeriesInPage, seriesIn, servePackage, startChromium } from "./chromium.js";
import { ReverseProxy } from "./proxy.js";

const KEY_FILE = "publisher.key";

/** Entries that give a list over a hundred buckets. A call fetches no bucket twice, so a tiny list always takes one query. */
export const FILLER = Array.from({ length: 30_000 }, (_, index) => `filler-${index}.example`);

export class Testbed {
  readonly node = new LocalNode();
  readonly proxy = new ReverseProxy();
  publicKey = "";
  browser!: Browser;
  /** A page of another origin than the proxy's. */
  page!: Page;
  site!: Site;

  /** `prepare` runs once everything has started. The flags are for the node. */
  constructor(prepare: () => Promise<void>, ...flags: string[]) {
    before(async () => {
      this.site = await servePackage();
      await this.node.start("*", ...flags);
      await this.proxy.start(this.node.webAddress, this.site.origin);
      this.publicKey = await this.node.createKey(KEY_FILE);
      this.browser = await startChromium();
      this.page = await this.browser.newPage();
      await this.page.goto(this.site.origin);
      await prepare();
    });
    afterEach(() => this.proxy.reset());
    after(async () => {
      await this.browser?.close();
      this.proxy.stop();
      this.site?.stop();
      await this.node.stop();
    });
  }

  /** Publishes a signed list of domains. */
  publish(series: string, lines: string[], ...flags: string[]): Promise<void> {
    return this.node.publish(series, lines, "--keys=domain", `--sign-with=${KEY_FILE}`, ...flags);
  }

  /** Opens a series with a new client, by default with the publisher's key. */
  async open(name: string, options: SeriesOptions = { publicKey: this.publicKey }): Promise<SeriesInPage> {
    return seriesIn(await connectIn(this.page, this.proxy.url), name, options);
  }
}
