/** A node with a signed list, and the site with the page that looks keys up in it. */

import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { LocalNode } from "./local-node.js";
import { type Actions, Site } from "./site.js";

export const SERIES = "blocklist";
const KEY_FILE = "blocklist.key";
const ENTRIES = 1_000_000;
/** Hosts on which anybody can put a page. They have a fifth of the entries. */
const SHARED_HOSTS = ["docs.shared.example", ...Array.from({ length: 9 }, (_, index) => `files-${index + 1}.example`)];

/** A user's file, with the values for `--keys` and `--column`. */
export interface ListFile {
  readonly path: string;
  readonly keys: string;
  readonly column?: string | undefined;
}

/** What `silhouettectl series publish` has found in a file. */
export interface Summary {
  readonly entries: number;
  /** Lines that are not entries, and entries that a wider one makes unnecessary. */
  readonly skipped: number;
  readonly covered: number;
  readonly warnings: string[];
}

/** The list in service, and how many lists have been published. */
export interface Publication extends Summary {
  readonly day: number;
}

/** What the site tells its page. */
export interface Settings {
  readonly url: string;
  readonly series: string;
  readonly publicKey: string;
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

/** The list of a day: three entries that the page suggests, of which one changes daily, and numbered ones. */
function madeUpList(day: number): string {
  const suggested = [
    "https://phishing.example/",
    "https://docs.shared.example/forms/prize",
    `https://${day % 2 === 1 ? "bargains" : "lottery"}.example/`,
  ];
  const numbered = Array.from({ length: ENTRIES - suggested.length }, (_, index) => {
    const number = index + 1;
    if (number % 5 === 0) return `https://${SHARED_HOSTS[(number / 5) % SHARED_HOSTS.length]}/forms/${number}`;
    return `https://site-${number}.example/${number % 2 === 0 ? "" : "login"}`;
  });
  return `${[...suggested, ...numbered].join("\n")}\n`;
}

/** Reads what `silhouettectl series publish --output=json` has printed about a file, whose path the page does not need. */
function readSummary(path: string, stdout: string, stderr: string): Summary {
  const { pairs, summary } = JSON.parse(stdout);
  const warnings = stderr.replaceAll(`${path}: `, "").match(/(?<=^warning: ).*/gm) ?? [];
  return { entries: pairs, skipped: summary.skipped.count, covered: summary.covered.count, warnings };
}

export class Demo {
  readonly node = new LocalNode();
  /** All that `silhouettectl` has said about the list in service. */
  report = "";
  #publication: Publication = { day: 0, entries: 0, skipped: 0, covered: 0, warnings: [] };
  readonly #file: ListFile | undefined;
  #site: Site | undefined;
  #publishing: Promise<Publication> | undefined;

  /** Without a file, the list has a million made-up URLs. */
  constructor(file?: ListFile) {
    this.#file = file;
  }

  /** Starts the node and the site, publishes the first list, and returns the page's address. */
  async start(port: number): Promise<string> {
    const publicKey = await this.node.createKey(KEY_FILE);
    this.#site = await servePage(port, {
      "GET /settings": async (): Promise<LocalSettings> => ({
        ...this.#publication,
        url: `http://${this.node.webAddress}`,
        series: SERIES,
        publicKey,
        keys: this.#file?.keys ?? "url",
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
    const day = this.#publication.day + 1;
    const { path, keys, column }: ListFile = this.#file ?? { path: "-", keys: "url" };
    const flags = [`--from=${path}`, `--keys=${keys}`, `--sign-with=${KEY_FILE}`, "--output=json"];
    if (column) flags.push(`--column=${column}`);
    const input = this.#file ? "" : madeUpList(day);
    const { stdout, stderr } = await this.node.run(["series", "publish", SERIES, ...flags], input);
    this.report = stderr.trim();
    this.#publication = { day, ...readSummary(path, stdout, stderr) };
    return this.#publication;
  }
}
