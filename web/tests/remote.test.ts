/** `make demo-browser URL=...`: its program in front of a real mirror, and its page in Chromium. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { after, before, type TestContext, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { freeAddresses, LocalNode } from "../demo/local-node.js";
import { servePackage, startChromium } from "./chromium.js";

/** The node allows another origin than the page's, and the mirror all. */
const [node, mirror] = [new LocalNode(), new LocalNode()];
let browser: Browser;
let valid: Record<string, string>;

before(async () => {
  await node.start("https://app.example");
  const publicKey = await node.createKey("sites.key");
  await node.publish("sites", ["phishing.example"], "--keys=domain", "--sign-with=sites.key");
  await mirror.startMirror("*", node, "sites");
  valid = { url: `http://${mirror.webAddress}`, series: "sites", "public-key": publicKey };
  browser = await startChromium();
});

after(() => Promise.all([browser?.close(), mirror.stop(), node.stop()]));

/** Starts the program with these options. The PATH is empty, since it must need no other program. */
function start(context: TestContext, options: Record<string, string>) {
  const flags = Object.entries({ port: "0", ...options }).map(([name, value]) => `--${name}=${value}`);
  const demo = spawn(process.execPath, ["build/demo/main.js", ...flags], { env: {} });
  context.after(() => demo.kill());
  return demo;
}

/** Opens the page at the address that the program prints, and checks a listed site. Returns all that it printed, too. */
async function checkListedSite(context: TestContext, options: Record<string, string>): Promise<[Page, string]> {
  const demo = start(context, options);
  let printed = "";
  for await (const line of createInterface(demo.stdout)) {
    printed += `${line}\n`;
    const [, address] = /^Open (\S+)/.exec(line) ?? [];
    if (!address) continue;
    const page = await browser.newPage({ viewport: { width: 1120, height: 860 } });
    await page.goto(address);
    await page.getByLabel("URL, name or other key").fill("https://www.phishing.example/login");
    await page.keyboard.press("Enter");
    await page.locator("#result:not([data-state=busy], [data-state=empty])").waitFor();
    return [page, printed];
  }
  assert.fail(await text(demo.stderr));
}

test("the page checks a key at a mirror, and does not offer to publish", async (context) => {
  const [page, printed] = await checkListedSite(context, valid);
  assert.match(printed, /sites\/1 is signed with your key/);
  assert.match(await page.locator("#result").innerText(), /^On the list.*phishing\.example.*Signature checked/s);
  assert.match(await page.locator("header").innerText(), new RegExp(`${mirror.webAddress} has the list “sites”`));
  assert.deepEqual(await page.getByRole("button").allInnerTexts(), ["Check"]);
  await page.screenshot({ path: "build/remote.png" });
});

test("the page downloads a tiny list that is open for download, and still catches tampering", async (context) => {
  const open = new LocalNode();
  context.after(() => open.stop());
  await open.start("*", "--public-downloads=tiny");
  const key = await open.createKey("tiny.key");
  await open.publish("tiny", ["phishing.example"], "--keys=domain", "--sign-with=tiny.key");
  const options = { url: `http://${open.webAddress}`, series: "tiny", "public-key": key };
  const [page] = await checkListedSite(context, options);
  assert.match(await page.locator("#result").innerText(), /^On the list/);
  assert.match(await page.locator("#requests").innerText(), /DownloadEncoding/);
  await page.getByLabel("Tamper").check();
  await page.getByText("Tampering caught").waitFor();
});

test("a mistake ends the program with an error that names the variable or setting to correct", async (context) => {
  const otherSite = await servePackage();
  context.after(() => otherSite.stop());
  const mistakes: [Record<string, string>, RegExp][] = [
    [{ url: mirror.webAddress }, /URL must begin with http:\/\//],
    [{ url: `http://${await freeAddresses(1)}` }, /cannot reach .*ECONNREFUSED.*\nURL must be/],
    [{ url: `http://${mirror.clientAddress}` }, /\nURL must be/],
    [{ url: `https://${mirror.webAddress}` }, /\nURL must be/],
    [{ url: otherSite.origin }, /check URL/],
    [{ url: `http://${node.webAddress}` }, /add http:\/\/127\.0\.0\.1:\d+ to the server's --web-origins/],
    [{ url: "" }, /add its address, such as URL=/],
    [{ series: "site" }, /\nSERIES must name/],
    [{ series: "two words" }, /\nSERIES must name/],
    [{ "public-key": "" }, /URL needs PUBLIC_KEY/],
    [{ "public-key": "sites.key" }, /\nPUBLIC_KEY must be/],
    [{ "public-key": await node.createKey("other.key") }, /another key.*\nPUBLIC_KEY must be/],
    [{ list: "hosts.txt" }, /leave out LIST/],
  ];
  for (const [mistake, message] of mistakes) {
    const demo = start(context, { ...valid, ...mistake });
    const [errors, [code]] = await Promise.all([text(demo.stderr), once(demo, "exit")]);
    assert.match(errors, message);
    assert.equal(code, 1);
  }
});
