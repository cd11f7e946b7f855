/** A new profile of Chromium or Firefox with the extension. Puppeteer drives it, since Playwright needs its own Firefox. */

import { userInfo } from "node:os";
import { fileURLToPath } from "node:url";
import { type Browser, launch, type Page } from "puppeteer-core";
import { CHROMIUM_FLAGS, findBrowser } from "../chromium.js";

const UNPACKED = fileURLToPath(new URL("../../extension-unpacked", import.meta.url));
const TIME_LIMIT_MS = 60_000;
const POLL_MS = 100;

export type BrowserName = "chromium" | "firefox";

/** Repeats an attempt until it no longer throws. */
export async function eventually<T>(attempt: () => Promise<T> | T): Promise<T> {
  const end = Date.now() + TIME_LIMIT_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > end) throw error;
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }
}

/** Reads in one step. With `$eval`, a navigation between its steps can cause a rejection in Puppeteer that no caller can catch. */
export function textOf(page: Page, selector: string): Promise<string> {
  return page.evaluate((selector) => {
    const element = document.querySelector(selector);
    if (!element) throw new Error(`the page has no ${selector}`);
    return element.textContent ?? "";
  }, selector);
}

/** In both browsers, every host name leads to loopback. */
function startBrowser(name: BrowserName): Promise<Browser> {
  const common = { executablePath: findBrowser(name), timeout: 2 * TIME_LIMIT_MS, defaultViewport: null };
  if (name === "firefox") {
    const extraPrefsFirefox = {
      "network.dns.forceResolve": "127.0.0.1",
      "extensions.webextOptionalPermissionPrompts": false,
    };
    // Firefox refuses to run as root with another user's folders, as under `sudo --preserve-env`.
    const env = { PATH: process.env.PATH, HOME: userInfo().homedir };
    return launch({ ...common, env, browser: "firefox", args: ["--remote-allow-system-access"], extraPrefsFirefox });
  }
  const args = [...CHROMIUM_FLAGS, "--host-resolver-rules=MAP * 127.0.0.1", "--window-size=1000,900"];
  if (process.getuid?.() === 0) args.push("--no-sandbox");
  return launch({ ...common, args, pipe: true, enableExtensions: true });
}

export class Profile {
  browser!: Browser;
  /** The extension's page with the options, which opens by itself after the installation. */
  options!: Page;
  #id = "";

  constructor(readonly name: BrowserName) {}

  async start(folder = UNPACKED): Promise<void> {
    this.browser = await startBrowser(this.name);
    this.#id = (await this.browser.installExtension(folder)).id;
    this.options = await this.pageWith("#save:enabled");
  }

  /** Waits until some tab has this element. */
  pageWith(selector: string): Promise<Page> {
    const ifFound = (page: Page) => textOf(page, selector).then(() => page);
    return eventually(async () => Promise.any((await this.browser.pages()).map(ifFound)));
  }

  /** Stops Chromium's service worker, as the browser does when that is idle. */
  async stopWorker(): Promise<void> {
    const session = await this.options.createCDPSession();
    await session.send("ServiceWorker.enable");
    await session.send("ServiceWorker.stopAllWorkers");
  }

  /** Fills in the options, saves them, and returns what the page then says. */
  async save(fields: { url: string; series: string; keys: string }): Promise<string> {
    if (this.name === "chromium") await this.#allowHost(new URL(fields.url));
    await this.options.bringToFront();
    for (const [id, value] of Object.entries(fields)) {
      await this.options.$eval(`#${id}`, (field, value) => void Object.assign(field, { value }), value);
    }
    await this.options.click("#save");
    await eventually(() => textOf(this.options, "#save:enabled"));
    return textOf(this.options, "#result");
  }

  /** No test can click in Chromium's dialog for permissions. It is not shown for a host that was allowed in the settings. */
  async #allowHost({ protocol, hostname }: URL): Promise<void> {
    const settings = await this.browser.newPage();
    await settings.goto("chrome://extensions");
    await settings.evaluate(`chrome.developerPrivate.addHostPermission("${this.#id}", "${protocol}//${hostname}/*")`);
    await settings.close();
  }

  /** Opens an address in the active tab, without waiting for a page that the warning may replace. */
  async navigate(url: string): Promise<void> {
    await this.options.evaluate((url) => chrome.tabs.update({ url }).then(() => {}), url);
  }

  /** The badge and the tooltip of the toolbar's button for the active tab, as in `[!] This page ...`. */
  status(): Promise<string> {
    return this.options.evaluate(async () => {
      const tabId = (await chrome.tabs.query({ active: true }))[0]?.id;
      return `[${await chrome.action.getBadgeText({ tabId })}] ${await chrome.action.getTitle({ tabId })}`;
    });
  }

  async takeScreenshot(page: Page, subject: string): Promise<void> {
    await page.screenshot({ path: `build/extension-${subject}-${this.name}.png` });
  }
}
