/**
 * Checks each top-level navigation once, and replaces a listed page with the warning.
 *
 * The check begins when the navigation has arrived, and covers its first and last address. Checking the first one earlier would
 * show the server which navigations were redirected, and which were cut short by a warning.
 */

import { type Checker, explain, loadOptions, openList } from "./list.js";
import { loadExemption, removeExemption, type Status, saveExemption, showStatus } from "./tab.js";

const WARNING_PAGE = chrome.runtime.getURL("extension/warning.html");

interface Navigation {
  readonly tabId: number;
  readonly url: string;
  readonly transitionType?: string;
  readonly transitionQualifiers?: string[];
}

/** For each tab, the last two addresses at which a navigation has begun since its page arrived. The latest comes first. */
const starts = new Map<number, [string, string?]>();
/** Each tab's current page. It shares its `visit` with the pages that led to it, whose late verdicts still apply. */
const pages = new Map<number, { readonly visit: symbol }>();
let checker: Checker | undefined;

async function getChecker(): Promise<Checker> {
  const options = await loadOptions();
  if (!options) throw new Error("No list has been chosen yet. Open the options.");
  checker ??= await openList(options);
  return checker;
}

/** The address at which a navigation began. After a redirect, Firefox may report a second start, at the last address. */
function takeFirstUrl({ tabId, url, transitionQualifiers }: Navigation): string {
  const [latest = url, earlier = url] = starts.get(tabId) ?? [];
  starts.delete(tabId);
  return latest === url && transitionQualifiers?.includes("server_redirect") ? earlier : latest;
}

/** Whether the previous page may have caused a navigation. Firefox reports a script's redirect as a click on a link. */
function continuesVisit({ url, transitionType = "", transitionQualifiers = [] }: Navigation): boolean {
  const isFromPage = ["link", "form_submit", "reload"].includes(transitionType);
  const isByUser = ["forward_back", "from_address_bar"].some((qualifier) => transitionQualifiers.includes(qualifier));
  return isFromPage && !isByUser && !url.startsWith(WARNING_PAGE);
}

async function onArrival(navigation: Navigation): Promise<void> {
  const { tabId, url } = navigation;
  const urls = [takeFirstUrl(navigation), url].filter((url) => /^https?:/.test(url));
  const previous = continuesVisit(navigation) ? pages.get(tabId) : undefined;
  const page = { visit: previous?.visit ?? Symbol() };
  pages.set(tabId, page);
  if (!urls.includes(url)) return;
  const show = async (status: Status, detail?: string): Promise<void> => {
    if (pages.get(tabId) === page) await showStatus(tabId, status, detail);
  };

  try {
    const exemption = await loadExemption(tabId);
    if (exemption?.url) await saveExemption(tabId, { entry: exemption.entry });
    if (exemption && exemption.url === urls[0]) return await show("listed", exemption.entry);

    await show("checking");
    const { results, possiblyOld } = await (await getChecker())(urls);
    const entries = results.flatMap((result) => (result.verdict === "listed" ? [result.matched] : []));
    const invalid = results.find((result) => result.verdict === "invalid");
    if (entries.length > 0) await show("listed", entries.at(-1));
    else if (invalid) await show("failed", `The list cannot answer for this address: ${invalid.problem}.`);
    else await show(possiblyOld ? "possiblyOld" : "unlisted");

    const entry = entries.findLast((entry) => entry !== exemption?.entry);
    if (entry !== undefined && pages.get(tabId)?.visit === page.visit) {
      await chrome.tabs.update(tabId, { url: `${WARNING_PAGE}?${new URLSearchParams({ url, entry })}` });
    }
  } catch (error) {
    await show("failed", explain(error));
  }
}

chrome.webNavigation.onBeforeNavigate.addListener(({ tabId, frameId, url }) => {
  if (frameId === 0) starts.set(tabId, [url, starts.get(tabId)?.[0]]);
});

chrome.webNavigation.onCommitted.addListener((navigation) => {
  if (navigation.frameId === 0) void onArrival(navigation);
});

// Unlike Firefox, Chromium reports no commit for the error page of a site that is down. An aborted navigation, such as a
// download, leaves the old page in place.
chrome.webNavigation.onErrorOccurred.addListener(({ tabId, frameId, url, error }) => {
  const showsErrorPage = error.startsWith("net::") && error !== "net::ERR_ABORTED";
  if (frameId === 0 && starts.has(tabId) && showsErrorPage) void onArrival({ tabId, url });
});

chrome.tabs.onRemoved.addListener((tabId) => {
  starts.delete(tabId);
  pages.delete(tabId);
  void removeExemption(tabId);
});

chrome.storage.local.onChanged.addListener(() => {
  checker = undefined;
});

chrome.runtime.onInstalled.addListener(async () => {
  if (!(await loadOptions())) await chrome.runtime.openOptionsPage();
});

void showStatus(undefined, "unchecked");
