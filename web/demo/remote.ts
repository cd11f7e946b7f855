/** The page of the demonstration in front of a mirror or node that already runs. */

import { firstCause } from "../src/advice.js";
import { connect, type LookupDetails, SilhouetteError } from "../src/index.js";
import { type Settings, servePage } from "./demo.js";
import type { Site } from "./site.js";

const CHECK_URL = "URL must be the server's address for browsers (--web-addr), or that of a proxy in front of it.";
const CHECK_SERIES = "SERIES must name a list that this server offers to anyone.";
const CHECK_KEY = "PUBLIC_KEY must be what `silhouettectl series keygen` printed for the key that signs this list.";

/** Which variable of `make demo-browser` to check after a lookup has failed for this reason. */
const ADVICE: Record<string, string> = {
  UNREACHABLE: CHECK_URL,
  FOREIGN: CHECK_URL,
  ROUND_NOT_FOUND: CHECK_SERIES,
  INVALID_REQUEST: CHECK_SERIES,
  UNAUTHENTICATED: CHECK_SERIES,
  FORBIDDEN: CHECK_SERIES,
  INVALID_ARGUMENT: CHECK_KEY,
  LIST_NOT_SIGNED: CHECK_KEY,
};

/** Serves the page, once a lookup with these settings has succeeded. Returns the site, and the list that was read. */
export async function serveRemoteList(port: number, settings: Settings): Promise<{ site: Site; list: LookupDetails }> {
  const site = await servePage(port, { "GET /settings": async () => settings });
  try {
    return { site, list: await tryLookup(settings, site.origin) };
  } catch (error) {
    site.stop();
    throw error;
  }
}

/** Looks up a dummy, as a page of this origin would. Unlike a browser, Node.js says why a request fails. */
async function tryLookup({ url, series, ...options }: Settings, origin: string): Promise<LookupDetails> {
  let status: number | undefined;
  const fetchAsPage: typeof fetch = async (url, request) => {
    const headers = new Headers(request?.headers);
    headers.set("origin", origin);
    const response = await fetch(url, { ...request, headers });
    status = response.status;
    return response;
  };
  const client = await connect(url, { fetch: fetchAsPage }).catch(() => {
    throw new Error(`URL must begin with http:// or https://, such as http://127.0.0.1:7604, but it is ${url}`);
  });
  try {
    return await client.series(series, options).getMany([], { exactly: 1 });
  } catch (error) {
    if (!(error instanceof SilhouetteError)) throw error;
    if (status === 403) {
      const setting = "the server's --web-origins (mirrors.origins on Kubernetes)";
      throw new Error(`${url} refuses this page with HTTP status 403; check URL, and add ${origin} to ${setting}`);
    }
    const problem = error.reason === "UNREACHABLE" ? `cannot reach ${url}: ${firstCause(error)}` : error.message;
    throw new Error([problem, ADVICE[error.reason] ?? []].flat().join("\n"));
  }
}
