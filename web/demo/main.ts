/** `make demo-browser`. Each of its variables is an option. If a variable is not set, its option is empty or missing. */

import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { Demo, SERIES } from "./demo.js";
import { serveRemoteList } from "./remote.js";

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: { port: text, list: text, keys: text, column: text, url: text, series: text, "public-key": text },
});
const { list, keys, column, url, series, "public-key": publicKey } = values;
const port = values.port || "8000";
let demo: Demo | undefined;
let isStopping = false;

async function stop(code: number): Promise<never> {
  isStopping = true;
  await demo?.stop();
  process.exit(code);
}

/** Messages of `silhouettectl` about the user's file may name flags, for which this command has variables. */
function explainFlags(message: string): string {
  const hint = "With make demo-browser, --keys is KEYS= and --column is COLUMN=.";
  return list ? `${message}\n${hint}` : message;
}

/** What to print for an error. */
function describe({ code, message, cause }: NodeJS.ErrnoException): string {
  if (code === "EADDRINUSE") return `error: port ${port} is in use; try make demo-browser PORT=8123`;
  return cause ? explainFlags(message) : `error: ${message}`;
}

/** Starts a node with a list, and returns the page's address. */
async function startLocal(): Promise<string> {
  if (series || publicKey)
    throw new Error(
      "SERIES and PUBLIC_KEY describe a list on your own mirror; add its address, such as URL=http://127.0.0.1:7604",
    );
  if (!list && (keys || column)) throw new Error("KEYS and COLUMN describe your own list; add LIST=FILE");
  console.log(`Starting a node, and publishing ${list || "a million made-up URLs"} as a signed list...`);
  demo = new Demo(list ? { path: resolve(list), keys: keys || "domain", column } : undefined);
  const address = await demo.start(Number(port));
  console.log(explainFlags(demo.report));
  return address;
}

/** Tries the list at a server that already runs, and returns the page's address. */
async function startRemote(url: string): Promise<string> {
  if (list || keys || column)
    throw new Error("URL reads a list that is already published; leave out LIST, KEYS and COLUMN");
  if (!publicKey?.trim()) throw new Error("URL needs PUBLIC_KEY; pass what `silhouettectl series keygen` printed");
  const settings = { url, series: series || SERIES, publicKey };
  console.log(`Trying a lookup in ${settings.series} at ${url}...`);
  const { site, list: found } = await serveRemoteList(Number(port), settings);
  console.log(`The list ${found.round} is signed with your key.`);
  return site.origin;
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => stop(0));

try {
  if (!/^\d{1,5}$/.test(port)) throw new Error(`PORT must be a number, not ${port}`);
  const address = await (url ? startRemote(url) : startLocal());
  console.log(`Open ${address} in your browser. Press Ctrl-C to stop.`);
} catch (error) {
  if (!isStopping) console.error(describe(error as NodeJS.ErrnoException));
  await stop(1);
}
