/** The page of `make demo-browser`, with its million entries and with a user's file, in Chromium. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, BrowserContextOptions, Page, Request } from "playwright-core";
import { Demo } from "../demo/demo.js";
import { startChromium } from "./chromium.js";

/** Unoptimised programs on a busy machine need minutes for a million entries. */
const STEP_TIMEOUT_MS = 600_000;

const demo = new Demo();
let address: string;
let browser: Browser;

before(async () => {
  address = await demo.start(0);
  browser = await startChromium();
});

after(async () => {
  await browser?.close();
  await demo.stop();
});

async function open(options: BrowserContextOptions = {}, url = address): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1120, height: 860 }, ...options });
  page.setDefaultTimeout(STEP_TIMEOUT_MS);
  await page.goto(url);
  return page;
}

/** Waits for the result of the check that has begun, and returns it. */
async function result(page: Page): Promise<string> {
  return page.locator("#result:not([data-state=busy], [data-state=empty])").innerText();
}

async function check(page: Page, name: string): Promise<string> {
  await page.getByLabel("URL or name of a site").fill(name);
  await page.keyboard.press("Enter");
  return result(page);
}

test("verdicts are verified; the first moves at most 80 KB, and a further one 50 KB", async () => {
  const page = await open();
  const kilobytes = async (): Promise<number> => {
    const [sent = "", received = ""] = await page.locator("#sent, #received").allInnerTexts();
    return Number.parseFloat(sent) + Number.parseFloat(received);
  };
  assert.match(await check(page, "a.b.c.d.site-999996.example"), /^On the list.*entry site-999996\.example/s);
  const first = await kilobytes();
  assert.match(await check(page, " Site-1000002.Example "), /^Not on the list.*Signature checked/s);
  const further = await kilobytes();
  assert.ok(further > 30 && further <= 50 && first <= 80, `${first} KB, and then ${further} KB`);
  await page.getByRole("button", { name: "Phishing" }).click();
  assert.match(await result(page), /^On the list.*entry phishing\.example.*Signature checked/s);
});

test("one page of a shared host is listed, and neither its neighbour nor the host is", async () => {
  const page = await open();
  await page.getByRole("button", { name: "forms/lunch" }).click();
  assert.match(await result(page), /^Not on the list.*Signature checked/s);
  assert.match(await check(page, "https://docs.shared.example/"), /^Not on the list/);
  assert.match(await check(page, "http://docs.shared.example/forms/50?from=mail#top"), /^On the list/);
  await page.getByRole("button", { name: "forms/prize" }).click();
  assert.match(await result(page), /^On the list.*entry docs\.shared\.example\/forms\/prize\..*Signature checked/s);
  assert.deepEqual(await page.locator("#summary dd").allInnerTexts(), ["1,000,000", "0", "0"]);
  assert.equal(await page.locator("#warnings").isVisible(), false);
  await page.screenshot({ path: "build/desktop.png", fullPage: true });
});

test("an invalid key gets no verdict", async () => {
  assert.match(await check(await open(), "two words"), /^No verdict\s+“two words” is not a valid host name/);
  assert.match(await check(await open(), "(https://phishing.example/a)"), /^No verdict/);
});

test("the page catches a tampered answer, whether or not the site is listed", async () => {
  const page = await open({ colorScheme: "dark" });
  await page.getByLabel("Tamper").check();
  for (const name of ["news.example", "phishing.example"]) {
    assert.match(await check(page, name), /^Tampering caught(?!.*Signature checked)/s);
  }
  await page.screenshot({ path: "build/tampered.png" });
  await page.getByLabel("Tamper").uncheck();
  assert.match(await result(page), /^On the list/);
});

test("queries differ for the same name, have one size for all names, and contain none", async () => {
  const page = await open();
  const requests: Request[] = [];
  page.on("request", (request) => requests.push(request));
  const names = [
    "phishing.example",
    "phishing.example",
    "news.example",
    `${"long.".repeat(40)}example`,
    "invalid .example",
  ];
  const pictures = new Set<string>();
  for (const name of names) {
    await check(page, name);
    pictures.add(await page.locator("canvas").evaluate((canvas: HTMLCanvasElement) => canvas.toDataURL()));
  }
  assert.equal(pictures.size, names.length);

  const body = (request: Request): Buffer => request.postDataBuffer() ?? Buffer.alloc(0);
  const queries = requests.filter((request) => request.url().endsWith("/Query")).map(body);
  assert.equal(queries.length, names.length);
  assert.equal(new Set(queries.map((query) => query.length)).size, 1);
  const [first = Buffer.alloc(0), second = Buffer.alloc(0)] = queries;
  // By chance, one byte in 256 is the same. So are the 70 bytes that name the round.
  assert.ok(first.filter((byte, index) => byte !== second[index]).length > 0.98 * first.length);
  for (const request of requests) {
    const seen = `${request.url()} ${JSON.stringify(await request.allHeaders())} ${body(request).toString("latin1")}`;
    assert.doesNotMatch(seen, /\.example/);
  }
});

test("the page fits a phone", async () => {
  const page = await open({ viewport: { width: 360, height: 740 }, deviceScaleFactor: 2, colorScheme: "dark" });
  await page.getByRole("button", { name: "forms/lunch" }).click();
  assert.match(await result(page), /^Not on the list/);
  await page.screenshot({ path: "build/phone.png", fullPage: true });
  await check(page, `https://news.example/${"x".repeat(200)}`);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360);
});

test("by keyboard alone, tomorrow's list changes a verdict", async () => {
  const page = await open();
  await page.keyboard.press("Tab");
  await page.keyboard.type("bargains.example\n");
  assert.match(await result(page), /^On the list/);
  for (const key of [...Array(6).fill("Tab"), "Enter"]) await page.keyboard.press(key);
  assert.ok(await page.getByRole("progressbar").isVisible());
  await page.getByText(/The list of day 2 is in service|Publishing failed/).waitFor();
  assert.match(await result(page), /^Not on the list/);
  assert.equal(await page.locator("#round").innerText(), "blocklist/2");
});

test("the page serves a user's table, and keeps it if a bad download replaces the file", async (context) => {
  const path = join(demo.node.folder, "feed.csv");
  const urls = [
    "https://bad.example/x",
    "http://worse.example/",
    "http://worse.example/a",
    "https://share.example/#/f/1",
  ];
  const rows = [...urls, ...Array.from({ length: 40 }, (_, index) => `https://files.example/${index}`), "two words"];
  writeFileSync(path, `id,url,threat\n${rows.map((url, index) => `${index},${url},malware\n`).join("")}`);
  const own = new Demo({ path, keys: "url", column: "url,threat" });
  context.after(() => own.stop());
  const page = await open({}, await own.start(0));
  await page.getByText("your list feed.csv").waitFor();
  assert.match(await check(page, "BAD.example/x"), /^On the list.*entry bad\.example\/x.*malware.*Signature checked/s);
  // The header row is skipped too.
  assert.deepEqual(await page.locator("#summary dd").allInnerTexts(), ["43", "1", "2"]);
  assert.doesNotMatch(await page.locator("#publishing").innerText(), /two words/);
  await page.getByText(/^\d warnings?$/).click();
  assert.match(await page.locator("#publishing").innerText(), /^line 46 .*two words.*skipped/m);
  await page.screenshot({ path: "build/own-list.png", fullPage: true });
  writeFileSync(path, "<!doctype html><html><body>Forbidden</body></html>\n");
  await page.getByRole("button", { name: "Publish the file again" }).click();
  assert.match(await page.getByText("Publishing failed").innerText(), /HTML/);
  assert.match(await check(page, "worse.example"), /^On the list/);
  await page.getByLabel("Tamper").check();
  assert.match(await result(page), /^Tampering caught/);
});

test("without the node, the page shows an error and no verdict", async () => {
  const page = await open();
  await page.clock.install();
  await check(page, "phishing.example");
  await demo.node.stop();
  let failures = 0;
  // After the first retry, this spares the wait for the timeout.
  page.on("requestfailed", () => ++failures === 2 && page.clock.fastForward(60_000));
  assert.match(await check(page, "phishing.example"), /^No verdict.*cannot reach/s);
  await page.screenshot({ path: "build/error.png" });
});
