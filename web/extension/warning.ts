/** The page that replaces a listed one. Strangers wrote the address and the entry, so both are only ever set as text. */

import { element } from "./element.js";
import { saveExemption, showStatus } from "./tab.js";

const { url = "", entry = "" } = Object.fromEntries(new URLSearchParams(location.search));
const tabId = (await chrome.tabs.getCurrent())?.id ?? chrome.tabs.TAB_ID_NONE;

element("url").textContent = url;
element("entry").textContent = entry;
element("close").addEventListener("click", () => chrome.tabs.remove(tabId));
// The previous entry of the history is the listed page itself.
element("back").hidden = history.length <= 2;
element("back").addEventListener("click", () => history.go(-2));
element("continue").addEventListener("click", async () => {
  if (!/^https?:/.test(url)) return;
  await saveExemption(tabId, { entry, url });
  location.replace(url);
});
await showStatus(tabId, "listed", entry);
