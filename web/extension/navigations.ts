/** Turns the events of Chromium and Firefox into one report for each top-level navigation that arrives. */

const IS_FIREFOX = location.protocol === "moz-extension:";

export interface Navigation {
  readonly tabId: number;
  /** The address before any redirects by servers. */
  readonly firstUrl: string;
  readonly url: string;
  /** Whether the previous page led here. Firefox does not tell a script's redirect from a click on a link. */
  readonly isFromPage: boolean;
}

/** For each tab, the last two addresses at which a navigation has begun since its page arrived. The latest comes first. */
type Starts = Record<number, string[] | undefined>;

/** The browser may stop this script while a slow site redirects, so the starts are kept in session storage too. */
const storedStarts = chrome.storage.session.get<{ starts: Starts }>({ starts: {} });

/** Changes a tab's starts, and returns the previous ones. */
async function changeStarts(tabId: number, change: (urls: string[]) => string[]): Promise<string[]> {
  const { starts } = await storedStarts;
  const previous = starts[tabId] ?? [];
  starts[tabId] = change(previous);
  if (starts[tabId].length === 0) delete starts[tabId];
  void chrome.storage.session.set({ starts });
  return previous;
}

export function watchNavigations(report: (navigation: Navigation) => void): void {
  const { onBeforeNavigate, onCommitted, onErrorOccurred } = chrome.webNavigation;
  const takeStarts = (tabId: number) => changeStarts(tabId, () => []);

  onBeforeNavigate.addListener(async ({ tabId, frameId, url }) => {
    if (frameId === 0) await changeStarts(tabId, (urls) => [url, ...urls].slice(0, 2));
  });

  onCommitted.addListener(async ({ tabId, frameId, url, transitionType, transitionQualifiers: qualifiers }) => {
    if (frameId !== 0) return;
    const [latest = url, earlier = url] = await takeStarts(tabId);
    // After a redirect, Firefox may report a second start, at the last address.
    const firstUrl = IS_FIREFOX && latest === url && qualifiers.includes("server_redirect") ? earlier : latest;
    const isByUser = qualifiers.includes("forward_back") || qualifiers.includes("from_address_bar");
    report({
      tabId,
      firstUrl,
      url,
      isFromPage: ["link", "form_submit", "reload"].includes(transitionType) && !isByUser,
    });
  });

  // Chromium reports no commit for the error page of a site that is down. An aborted navigation, such as a download, leaves
  // the old page in place.
  onErrorOccurred.addListener(async ({ tabId, frameId, url, error }) => {
    if (frameId !== 0 || IS_FIREFOX || error === "net::ERR_ABORTED") return;
    const [firstUrl] = await takeStarts(tabId);
    if (firstUrl) report({ tabId, firstUrl, url, isFromPage: false });
  });

  chrome.tabs.onRemoved.addListener(takeStarts);
}
