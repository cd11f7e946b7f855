/** `make demo-browser`. Each of its variables is an option, which is empty if the variable is not set. */

import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { Demo } from "./demo.js";

const text = { type: "string" } as const;
const { values } = parseArgs({ options: { port: text, list: text, keys: text, column: text } });
const { list, keys, column } = values;
const port = values.port || "8000";
const demo = new Demo(list ? { path: resolve(list), keys: keys || "domain", column } : undefined);
let isStopping = false;

async function stop(code: number): Promise<never> {
  isStopping = true;
  await demo.stop();
  process.exit(code);
}

/** What to print for an error. Those of `silhouettectl` name its flags, for which this command has variables. */
function describe({ code, message, cause }: NodeJS.ErrnoException): string {
  if (code === "EADDRINUSE") return `error: port ${port} is in use; try make demo-browser PORT=8123`;
  if (!cause) return `error: ${message}`;
  const hint = /--keys|--column/.test(message)
    ? "\nWith make demo-browser, --keys is KEYS= and --column is COLUMN=."
    : "";
  return message + hint;
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => stop(0));

try {
  if (!/^\d{1,5}$/.test(port)) throw new Error(`PORT must be a number, not ${port}`);
  if (!list && (keys || column)) throw new Error("KEYS and COLUMN describe your own list; add LIST=FILE");
  console.log(`Starting a node, and publishing ${list || "a million made-up sites"} as a signed list...`);
  const address = await demo.start(Number(port));
  console.log(demo.publication.report);
  console.log(`Open ${address} in your browser. Press Ctrl-C to stop.`);
} catch (error) {
  if (!isStopping) console.error(describe(error as NodeJS.ErrnoException));
  await stop(1);
}
