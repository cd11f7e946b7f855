/**
 * Checks each top-level navigation once, and replaces a listed page with the warning.
 *
 * The check begins when the navigation has arrived, and covers its first and last address. Checking the first one earlier would
 * show the server which navigations were redirected, and which were cut short by a warning.
 */

import { type Checker, explain, loadOptions, openList } from "./list.js";
import { type Navigation, watchNavigations } from "./navigations.js";
import { loadExemption, removeExemption, type Status, saveExemption, showStatus } from "./tab.js";

const WARNING_PAGE = chrome.runtime.getURL("extension/warning.html");
/** How long a page may take to make way for the warning. It can hold on by asking the user whether to leave. */
const REPLACEMENT_MS = 3_000;

/** A page and those that it has led to. A late verdict on one of them applies to all. */
interface Visit {
  isWarned: boolean;
}

/** Each tab's current page. */
const pages = new Map<number, { readonly visit: Visit }>();
let checker: Checker | undefined;

async function getChecker(): Promise<Checker> {
  const options = await loadOptions();
  if (!options) throw new Error("No list has been chosen yet. Open the options.");
  checker ??= await openList(options);
  return checker;
}

async function checkNavigation({ tabId, firstUrl, url, isFromPage }: Navigation): Promise<void> {
  const previous = pages.get(tabId)?.visit;
  const page = { visit: previous && isFromPage && !url.startsWith(WARNING_PAGE) ? previous : { isWarned: false } };
  pages.set(tabId, page);
  const urls = [firstUrl, url].filter((url) => /^https?:/.test(url));
  if (!urls.includes(url)) return;
  const show = async (status: Status, detail?: string): Promise<void> => {
    if (pages.get(tabId) === page) await showStatus(tabId, status, detail);
  };

  try {
    const exemption = await loadExemption(tabId);
    if (exemption?.url) await saveExemption(tabId, { entry: exemption.entry });
    if (exemption?.url === url) return await show("listed", exemption.entry);
    if (exemption?.url === firstUrl) return await show("unchecked", "A listed page has redirected to it.");

    await show("checking");
    const { results, possiblyOld } = await (await getChecker())(urls);
    const entries = results.flatMap((result) => (result.verdict === "listed" ? [result.matched] : []));
    const invalid = results.find((result) => result.verdict === "invalid");
    if (entries.length > 0) await show("listed", entries.at(-1));
    else if (invalid) await show("failed", `The list cannot answer for this address: ${invalid.problem}.`);
    else await show(possiblyOld ? "possiblyOld" : "unlisted");

    const entry = entries.findLast((entry) => entry !== exemption?.entry);
    if (entry !== undefined) await warn(tabId, page.visit, { url, entry });
  } catch (error) {
    await show("failed", explain(error));
  }
}

/** Shows the warning in place of the page. If the tab has moved on, or the page will not leave, it opens a new tab. */
async function warn(tabId: number, visit: Visit, details: { url: string; entry: string }): Promise<void> {
  if (visit.isWarned) return;
  visit.isWarned = true;
  const url = `${WARNING_PAGE}?${new URLSearchParams(details)}`;
  if (pages.get(tabId)?.visit === visit) {
    await chrome.tabs.update(tabId, { url });
    await new Promise((resolve) => setTimeout(resolve, REPLACEMENT_MS));
    if (pages.get(tabId)?.visit !== visit) return;
  }
  await chrome.tabs.create({ url });
  // If the visit goes on, its further pages need warnings of their own.
  if (pages.get(tabId)?.visit === visit) visit.isWarned = false;
}

watchNavigations(checkNavigation);

chrome.tabs.onRemoved.addListener((tabId) => {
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
