/** Shows the status of the current tab when the toolbar's button is clicked. */

import { element } from "./element.js";

const REFRESH_MS = 250;

async function refresh(): Promise<void> {
  const [tab] = await chrome.tabs.query({ active: true, currentWindow: true });
  const title = await chrome.action.getTitle({ tabId: tab?.id });
  if (element("status").textContent !== title) element("status").textContent = title;
}

element("options").addEventListener("click", () => chrome.runtime.openOptionsPage());
setInterval(refresh, REFRESH_MS);
await refresh();
