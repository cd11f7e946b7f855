/** The user's options, and checks in the list that they name. */

import { type CheckedKeys, connect } from "../src/index.js";

/** Browsers stop a background script after 30 seconds without an event, and it must report a failure before that. */
const TIMEOUT_MS = 20_000;

export interface ListOptions {
  readonly url: string;
  readonly series: string;
  readonly publicKeys: string[];
}

/** Checks one or two addresses. The server cannot tell how many. */
export type Checker = (urls: string[]) => Promise<CheckedKeys>;

export async function loadOptions(): Promise<ListOptions | undefined> {
  return (await chrome.storage.local.get<{ list?: ListOptions }>("list")).list;
}

export function saveOptions(list: ListOptions): Promise<void> {
  return chrome.storage.local.set({ list });
}

/** The only access to a site that the extension needs. Firefox allows no port in it. */
export function permissionFor(url: string): chrome.permissions.Permissions {
  const { protocol, hostname } = new URL(url);
  return { origins: [`${protocol}//${hostname}/*`] };
}

export async function openList({ url, series, publicKeys }: ListOptions): Promise<Checker> {
  await removeIdentifyingHeaders();
  // The browser changes headers only for permitted hosts, so no request may go to another.
  const fetchIfPermitted: typeof fetch = async (target, request) => {
    await requirePermission(url);
    return fetch(target, { ...request, redirect: "error" });
  };
  const client = await connect(url, { timeoutMs: TIMEOUT_MS, fetch: fetchIfPermitted });
  const list = client.series(series, { publicKey: publicKeys });
  return async (urls) => {
    await requirePermission(url);
    return list.check(urls, { exactly: 2 });
  };
}

async function requirePermission(url: string): Promise<void> {
  if (!(await chrome.permissions.contains(permissionFor(url)))) {
    throw new Error(`The extension has no access to ${new URL(url).hostname}. Save the options again, and allow it.`);
  }
}

/** An extension's `Origin` differs for each installation, so the server could link all checks of one person. */
function removeIdentifyingHeaders(): Promise<void> {
  const removed = ["origin", "accept-language", "sec-ch-ua", "sec-ch-ua-mobile", "sec-ch-ua-platform"];
  const requestHeaders: chrome.declarativeNetRequest.ModifyHeaderInfo[] = [
    ...removed.map((header) => ({ header, operation: "remove" as const })),
    { header: "user-agent", operation: "set", value: "silhouette-extension" },
  ];
  const condition = { initiatorDomains: [location.hostname] };
  return chrome.declarativeNetRequest.updateSessionRules({
    removeRuleIds: [1],
    addRules: [{ id: 1, condition, action: { type: "modifyHeaders", requestHeaders } }],
  });
}

const NO_SUCH_LIST = "The server has no public list of that name. Check the series.";
const EXPLANATIONS = new Map([
  [
    "UNREACHABLE",
    "The list's server cannot be reached. Check your connection, and that the URL is right and does not redirect.",
  ],
  [
    "FOREIGN",
    "The list's server is down or busy, or this network has a login page, or the URL is wrong. Most begin with https://.",
  ],
  ["TIMED_OUT", "The list's server did not answer in time."],
  ["ROUND_NOT_FOUND", NO_SUCH_LIST],
  ["UNAUTHENTICATED", NO_SUCH_LIST],
  ["FORBIDDEN", NO_SUCH_LIST],
  ["LIST_NOT_SIGNED", "The list is not signed with any of your public keys."],
  ["LIST_EXPIRED", "The list has expired, or this computer's clock is wrong."],
  ["INCONSISTENT", "The server's answer is damaged or forged."],
]);

/** Says why a check has failed. The package's own messages are meant for programmers. */
export function explain(error: unknown): string {
  const { reason = "", message } = error as Error & { reason?: string };
  return EXPLANATIONS.get(reason) ?? message;
}
