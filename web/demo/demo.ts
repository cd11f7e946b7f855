/** A node with a signed list, and the site with the page that looks keys up in it. */

import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { LocalNode } from "./local-node.js";
import { type Actions, Site } from "./site.js";

export const SERIES = "blocklist";
const KEY_FILE = "blocklist.key";
const ENTRIES = 1_000_000;
/** Each crowded suffix makes the manifest longer. 469,000 names of real blocklists had 407. */
const HOSTING_SERVICES = 1_000;

/** A user's file, with the values for `--keys` and `--column`. */
export interface ListFile {
  readonly path: string;
  readonly keys: string;
  readonly column?: string | undefined;
}

/** The list in service: how many lists have been published, and what `silhouettectl` said about the last. */
export interface Publication {
  readonly day: number;
  readonly report: string;
}

/** What the site tells its page. */
export interface Settings {
  readonly url: string;
  readonly series: string;
  /** Without it, the page does not verify the list. */
  readonly publicKey?: string;
}

/** The site tells its page more if it publishes the list itself. */
export interface LocalSettings extends Settings, Publication {
  readonly keys: string;
  /** The name of the user's file, unless the list is made up. */
  readonly file: string | undefined;
}

/** Serves the page and the package. The actions must include `GET /settings`. */
export function servePage(port: number, actions: Actions): Promise<Site> {
  const folders = ["../../demo", ".."].map((path) => fileURLToPath(new URL(path, import.meta.url)));
  return Site.start(port, folders, actions);
}

/** The list of a day: two entries that the page suggests, of which one changes daily, and numbered ones. */
function madeUpList(day: number): string {
  const numbered = Array.from({ length: ENTRIES - 2 }, (_, index) => {
    const service = index % 10 === 9 ? `.hosting-${Math.floor(index / 10) % HOSTING_SERVICES}` : "";
    return `site-${index + 1}${service}.example\n`;
  });
  return `phishing.example\n${day % 2 === 1 ? "bargains" : "lottery"}.example\n${numbered.join("")}`;
}

export class Demo {
  readonly node = new LocalNode();
  publication: Publication = { day: 0, report: "" };
  readonly #file: ListFile | undefined;
  #site: Site | undefined;
  #publishing: Promise<Publication> | undefined;

  /** Without a file, the list has a million made-up domains. */
  constructor(file?: ListFile) {
    this.#file = file;
  }

  /** Starts the node and the site, publishes the first list, and returns the page's address. */
  async start(port: number): Promise<string> {
    const publicKey = await this.node.createKey(KEY_FILE);
    this.#site = await servePage(port, {
      "GET /settings": async (): Promise<LocalSettings> => ({
        ...this.publication,
        url: `http://${this.node.webAddress}`,
        series: SERIES,
        publicKey,
        keys: this.#file?.keys ?? "domain",
        file: this.#file && basename(this.#file.path),
      }),
      "POST /publish": () => this.#publishOnce(),
    });
    await this.node.start(this.#site.origin);
    await this.#publishOnce();
    return this.#site.origin;
  }

  async stop(): Promise<void> {
    this.#site?.stop();
    await this.node.stop();
  }

  /** Publishes the next list. Visitors who ask meanwhile wait for the same one. */
  #publishOnce(): Promise<Publication> {
    this.#publishing ??= this.#publish().finally(() => {
      this.#publishing = undefined;
    });
    return this.#publishing;
  }

  async #publish(): Promise<Publication> {
    const day = this.publication.day + 1;
    const { path, keys, column }: ListFile = this.#file ?? { path: "-", keys: "domain" };
    const flags = [`--from=${path}`, `--keys=${keys}`, `--sign-with=${KEY_FILE}`];
    if (column) flags.push(`--column=${column}`);
    const input = this.#file ? "" : madeUpList(day);
    const { stdout, stderr } = await this.node.run(["series", "publish", SERIES, ...flags], input);
    this.publication = { day, report: `${stderr}${stdout}`.trim() };
    return this.publication;
  }
}
