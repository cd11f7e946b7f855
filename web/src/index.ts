/**
 * Checks keys in a signed Silhouette list, from a browser or Node.js. The server does not learn which keys you check.
 * If you give the publisher's public key, the server cannot forge a verdict either.
 *
 * ```ts
 * const client = await connect("https://lists.example:7604");
 * const { results } = await client.series("blocklist", { publicKey }).check(["https://www.phishing.example/login"]);
 * console.log(results[0].verdict); // "listed", "unlisted" or "invalid"
 * ```
 *
 * @module
 */

import { invalidArgument, readPublicKeys, readUrl } from "./arguments.js";
import { compile } from "./native.js";
import { Series } from "./series.js";
import { Endpoint } from "./transport.js";

export { SilhouetteError } from "./error.js";
export type { Series } from "./series.js";
export type {
  CallOptions,
  CheckedKeys,
  GetManyOptions,
  Key,
  KeyResult,
  Lookup,
  LookupDetails,
  Lookups,
} from "./types.js";

/** Settings of a client. */
export interface Options {
  /** A reader's token, unless a grant opens the series to anyone. */
  readonly token?: string;
  /**
   * How long a call may take, with its retries and its time in the queue. By default it has 30 seconds for each part of the
   * list; with the default limits, lists of more than about 20 million keys have several.
   */
  readonly timeoutMs?: number;
  /** Sends the requests, in place of the global `fetch`. */
  readonly fetch?: typeof fetch;
}

/** Settings of a series. */
export interface SeriesOptions {
  /**
   * The publisher's public key as `silhouettectl series keygen` prints it, or several. Only an unexpired list that was signed
   * for this series with one of them is read. If the option is present, it must not be `undefined` or empty.
   */
  readonly publicKey?: string | readonly string[];
}

/** A client of one node or mirror, or of a load balancer in front of several. */
export interface Client {
  /** Returns the series with this name and these public keys. The client caches what it fetches of the current list. */
  series(name: string, options?: SeriesOptions): Series;
}

/** Returns a client for the URL of a server's `--web-addr`. No request is sent until the first lookup. */
export async function connect(url: string | URL, options: Options = {}): Promise<Client> {
  if (Object.hasOwn(options, "publicKey")) {
    throw invalidArgument("publicKey is an option of a series: client.series(name, { publicKey })");
  }
  const endpoint = new Endpoint(readUrl(url), options.token?.trim(), options.fetch ?? fetch);
  const { timeoutMs } = options;
  await compile();
  const all = new Map<string, Series>();
  return {
    series(name: string, seriesOptions: SeriesOptions = {}): Series {
      const publicKeys = readPublicKeys(seriesOptions);
      const identity = JSON.stringify([name, publicKeys]);
      const series = all.get(identity) ?? new Series(name, publicKeys, endpoint, timeoutMs);
      all.set(identity, series);
      return series;
    },
  };
}
