/** The packed package in a project outside the checkout, in Chromium, with the pages and the policy of the manual. */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { compressedPackageBytes } from "../bench/size.js";
import { LocalNode } from "../demo/local-node.js";
import { Site } from "../demo/site.js";
import { startChromium } from "./chromium.js";

const GUIDE = readFileSync("../docs/guides/checking-lists.md", "utf8");
const PASSWORDS = readFileSync("../docs/guides/passwords.md", "utf8");
const SIGN_UP = "../deploy/examples/sign-up";
const REFERENCE = readFileSync("../docs/reference/typescript.md", "utf8");
/** The node's address in the guide, and the place for the public key. */
const GUIDE_URL = '"http://127.0.0.1:7604"';
const GUIDE_KEY = /publicKey: ".*?"/;
/** The node's address in the reference. */
const REFERENCE_URL = "https://lists.example:7604";
/** Longer than the client's own timeout, so that a test which fails shows the client's error. */
const STEP_TIMEOUT_MS = 90_000;

const project = mkdtempSync(join(tmpdir(), "silhouette-project-"));
const SIGNED = ["--keys=domain", `--sign-with=${join(project, "blocklist.key")}`];
let site: Site;
let browser: Browser;
let publicKey: string;

function run(program: string, ...words: string[]): string {
  return execFileSync(program, words, { cwd: project, encoding: "utf8", stdio: "pipe" }).trim();
}

before(async () => {
  run("npm", "install", "--offline", "--prefix", ".", `./${run("npm", "pack", "--silent", resolve("."))}`);
  publicKey = run("silhouettectl", "series", "keygen", "blocklist.key");
  site = await Site.start(0, [project]);
  browser = await startChromium();
});

after(async () => {
  await browser?.close();
  site?.stop();
  rmSync(project, { recursive: true });
});

/** Saves the guide's page, where `connect` gets these arguments. */
function saveGuide(...connectArguments: unknown[]): void {
  const [, html = ""] = /```html\n(.*?)```/s.exec(GUIDE) ?? [];
  assert.ok(html.includes(GUIDE_URL), "the guide has no page for that address");
  const withKey = html.replace(GUIDE_KEY, `publicKey: "${publicKey}"`);
  writeFileSync(join(project, "index.html"), withKey.replace(GUIDE_URL, JSON.stringify(connectArguments).slice(1, -1)));
}

async function openGuide(...connectArguments: unknown[]): Promise<Page> {
  saveGuide(...connectArguments);
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  page.setDefaultTimeout(STEP_TIMEOUT_MS);
  await page.goto(site.origin);
  return page;
}

async function enter(page: Page, key: string): Promise<void> {
  await page.getByRole("textbox").fill(key);
  await page.getByRole("button").click();
}

/** Checks a key on the guide's page, and returns what the page shows. */
async function check(key: string, ...connectArguments: unknown[]): Promise<string> {
  const page = await openGuide(...connectArguments);
  try {
    await enter(page, key);
    return await page.locator("button:enabled + output:not(:empty)").innerText();
  } finally {
    await page.close();
  }
}

test("the guide's page checks a key before and after the list is replaced", async (context) => {
  const node = new LocalNode();
  context.after(() => node.stop());
  await node.start(site.origin);
  await node.publish("blocklist", ["phishing.example"], ...SIGNED);
  assert.equal(await check("phishing.example", `http://${node.webAddress}`), "phishing.example is listed");
  await node.publish("blocklist", ["scam.example"], ...SIGNED);
  assert.equal(await check("phishing.example", `http://${node.webAddress}`), "phishing.example is not listed");
});

test("the guide's page does not lose a key that is entered before its script has loaded", async (context) => {
  saveGuide(site.origin);
  const page = await browser.newPage();
  context.after(() => page.close());
  await page.route("**/node_modules/**", () => {});
  await page.addInitScript(() => {
    addEventListener("submit", (event) => {
      if (!event.defaultPrevented) document.title = "the page would have been reloaded";
      event.preventDefault();
    });
  });
  await page.goto(site.origin, { waitUntil: "commit" });
  await page.getByRole("textbox").fill("phishing.example");
  await page.keyboard.press("Enter");
  assert.equal(await page.title(), "");
});

test("the guide's page shows no earlier verdict while it waits for a silent server", async (context) => {
  const node = new LocalNode();
  context.after(() => node.stop());
  await node.start(site.origin);
  await node.publish("blocklist", ["phishing.example"], ...SIGNED);
  const page = await openGuide(`http://${node.webAddress}`);
  context.after(() => page.close());
  await enter(page, "news.example");
  await page.getByText("not listed").waitFor();
  await page.route(`http://${node.webAddress}/**`, () => {});
  await enter(page, "phishing.example");
  assert.equal(await page.locator("output").innerText(), "Checking...");
});

test("the guide's page shows what is wrong with its URL", async () => {
  assert.match(await check("phishing.example", "127.0.0.1:7604"), /is not a URL/);
});

test("a page whose origin is not listed is told about --web-origins", async (context) => {
  const node = new LocalNode();
  context.after(() => node.stop());
  await node.start("https://app.example");
  await node.publish("blocklist", ["phishing.example"], ...SIGNED);
  assert.match(await check("phishing.example", `http://${node.webAddress}`), /--web-origins/);
});

test("with TLS, a reader needs a token or a grant, and is never asked for a certificate", async (context) => {
  for (const grants of ["[]", "[{anyone: true, role: reader, series: [blocklist]}]"]) {
    const node = new LocalNode();
    context.after(() => node.stop());
    const access = join(node.folder, "certs/access.yaml");
    await node.control(["certificates", "create", "node-1"]);
    writeFileSync(access, readFileSync(access, "utf8").replace("grants: []", `grants: ${grants}`));
    await node.control(["certificates", "create", "node-1"]);
    await node.start(site.origin, "--tls-dir", "certs/node-1");
    const createToken = (role: string): Promise<string> =>
      node.control(["token", "create", "--role", role, "--series=blocklist", "--for=1h"]);
    writeFileSync(join(node.folder, "daily.token"), await createToken("publisher"), { mode: 0o600 });
    await node.publish(
      "blocklist",
      ["phishing.example"],
      ...SIGNED,
      "--cacert=certs/ca.crt",
      "--token-file=daily.token",
    );

    const url = `https://${node.webAddress}`;
    const withoutToken = await check("phishing.example", url);
    assert.match(withoutToken, grants === "[]" ? /credentials|token/ : /^phishing\.example is listed$/);
    const withToken = await check("phishing.example", url, { token: await createToken("reader") });
    assert.equal(withToken, "phishing.example is listed");

    const asksForCertificate = (address: string): boolean =>
      spawnSync("openssl", ["s_client", "-msg", "-connect", address]).stdout.includes("CertificateRequest");
    assert.deepEqual([node.clientAddress, node.webAddress].map(asksForCertificate), [true, false]);
  }
});

/** The first block of code in this language under a heading of the reference. */
function example(heading: string, language: string): string {
  const [, code] = new RegExp(`## ${heading}\\n.*?\`\`\`${language}\\n(.*?)\`\`\``, "s").exec(REFERENCE) ?? [];
  assert.ok(code, `the page has no ${language} under ${heading}`);
  return code;
}

test("the example's sign-up form warns of a breached password, sends none of its hash, and fails open", async (context) => {
  const node = new LocalNode();
  context.after(() => node.stop());
  await node.start(site.origin);
  const lines = PASSWORDS.match(/[0-9A-F]{40}:\d+/g) ?? [];
  const flags = ["--keys=hex", "--column=1", "--fingerprint-bytes=5", `--sign-with=${join(project, "blocklist.key")}`];
  await node.publish("breached", lines, ...flags);
  const script = readFileSync(`${SIGN_UP}/sign-up.js`, "utf8").replace(GUIDE_URL, `"http://${node.webAddress}"`);
  writeFileSync(join(project, "sign-up.js"), script.replace(/(PUBLIC_KEY = )".*?"/, `$1"${publicKey}"`));
  copyFileSync(`${SIGN_UP}/index.html`, join(project, "index.html"));

  const page = await browser.newPage();
  const [calls, posted, warnings]: [Buffer[], unknown[], string[]] = [[], [], []];
  page.on("request", (request) => {
    if (request.url().includes(node.webAddress)) calls.push(request.postDataBuffer() ?? Buffer.alloc(0));
    else if (request.method() === "POST") posted.push(request.postData());
  });
  page.on("console", (message) => message.type() === "warning" && warnings.push(message.text()));
  const submit = async (password: string): Promise<void> => {
    await page.goto(site.origin);
    await page.getByLabel("Password").fill(password);
    await page.getByRole("button").click();
  };

  await submit("hunter2");
  await page.getByText("appeared in a data breach").waitFor();
  assert.deepEqual(posted, []);
  const hash = createHash("sha1").update("hunter2").digest();
  const sent = Buffer.concat(calls);
  assert.ok(sent.length > 1000, "no query was recorded");
  for (const piece of ["hunter2", hash.subarray(0, 5), hash.toString("hex", 0, 5)]) assert.ok(!sent.includes(piece));
  await page.getByRole("button").click();
  await page.waitForURL("**/sign-up");

  await submit("Hunter2");
  await page.waitForURL("**/sign-up");
  assert.deepEqual([posted, warnings], [["password=hunter2", "password=Hunter2"], []]);

  await node.stop();
  await submit("123456");
  await page.waitForURL("**/sign-up");
  assert.equal(posted.at(-1), "password=123456");
  assert.match(warnings.join("\n"), /^The password was not checked: UNREACHABLE cannot reach .*$/);
});

/** Starts a node with a signed list. Returns its URL. */
async function serveSignedList(node: LocalNode, origin: string): Promise<string> {
  await node.start(origin);
  await node.publish("blocklist", ["phishing.example"], ...SIGNED);
  return `http://${node.webAddress}`;
}

test("the reference's content security policy is enough, and errors name what a policy lacks", async (context) => {
  const node = new LocalNode();
  context.after(() => node.stop());
  const url = await serveSignedList(node, site.origin);
  const script = `import { connect } from "./node_modules/silhouette-client/build/src/index.js";
    document.body.textContent = await connect("${url}")
      .then((client) => client.series("blocklist", { publicKey: "${publicKey}" }).has("www.phishing.example"))
      .catch((error) => error.reason + ": " + error.message);`;
  writeFileSync(join(project, "strict.js"), script);
  const verdictUnder = async (policy: string): Promise<string> => {
    const head = `<meta http-equiv="Content-Security-Policy" content="${policy}">`;
    writeFileSync(join(project, "strict.html"), `<!doctype html>${head}<script type=module src=strict.js></script>`);
    const page = await browser.newPage();
    await page.goto(`${site.origin}/strict.html`);
    return page.locator("body:not(:empty)").innerText();
  };
  const policy = example("A content security policy", "text").replace("Content-Security-Policy:", "");
  assert.equal(await verdictUnder(policy.replace(REFERENCE_URL, url)), "true");
  assert.match(await verdictUnder(policy.replace("'wasm-unsafe-eval'", "")), /^NO_WEBASSEMBLY.*'wasm-unsafe-eval'/);
});

test("the package takes at most 190 KB with gzip", () => {
  const bytes = compressedPackageBytes();
  assert.ok(bytes > 100_000 && bytes <= 190_000, `${bytes} bytes`);
});

test("TypeScript finds the package's types", () => {
  const source = `import { connect } from "silhouette-client";
    const series = (await connect("http://127.0.0.1:7604")).series("blocklist");
    export const value: Uint8Array | null = await series.get("key");
    // @ts-expect-error: a number is not a key.
    await series.get(7);
    const { signal } = new AbortController();
    export const entries: (string | null)[] = (await series.getMany(new Set(["key"]), { exactly: 4, signal })).matched;
    // @ts-expect-error: a string is not a list of keys.
    await series.getMany("key");
    for (const result of (await series.check(["key"])).results) {
      // @ts-expect-error: only a listed key has a match, so a missing one cannot pass for "unlisted".
      result.matched;
      const text: string = result.verdict === "listed" ? result.matched : result.verdict === "invalid" ? result.problem : "";
    }`;
  writeFileSync(join(project, "use.mts"), source);
  assert.equal(run(resolve("node_modules/.bin/tsc"), "--noEmit", "--strict", "--module", "nodenext", "use.mts"), "");
});
