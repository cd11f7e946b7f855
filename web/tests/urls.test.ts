/**
 * The normal form of URLs, in Rust and in Chromium, which parses hosts itself. If they differed, a browser would miss an entry.
 *
 * `SILHOUETTE_SEED` chooses other generated URLs. `SILHOUETTE_URL_TESTS` names a copy of `url/resources/urltestdata.json` from
 * https://github.com/web-platform-tests/wpt, whose URLs are then compared too.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, before, type TestContext, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Site } from "../demo/site.js";
import { servePackage, startChromium } from "./chromium.js";

const { SILHOUETTE_SEED: SEED = "1", SILHOUETTE_URL_TESTS: PUBLIC_TESTS } = process.env;
const GENERATED_URLS = 20_000;

/** The pieces of generated URLs. The first of each kind is the usual one. */
const PIECES = {
  scheme: [
    "https://",
    "http://",
    "",
    "HTTPS://",
    "//",
    "hxxp://",
    "ftp://",
    "https:",
    "http:/",
    "https:\\\\",
    " https:///",
  ],
  user: ["", "user@", "user:secret@", "bank.example@", "a@b@", ":@", "%40:%2f@"],
  label: [
    ...[
      "shop",
      "www",
      "WWW",
      "a-b",
      "_dmarc",
      "-",
      "7",
      "0x7f",
      "%61",
      "%2e",
      "％４１",
      "a$b",
      "a*b",
      "a b",
      "",
      "x".repeat(63),
    ],
    ...[
      "bücher",
      "BÜCHER",
      "bu\u0308cher",
      "xn--bcher-kva",
      "xn--a",
      "faß",
      "ｗｗｗ",
      "例え",
      "пример",
      "😀",
      "a\u00adb",
      "%C3%BC",
    ],
  ],
  dot: [".", "。", "．"],
  end: ["example", "EXAMPLE.", "co.example", "xn--p1ai", "рф", "example)", "7", "example.."],
  address: [
    ...["192.0.2.7", "192.0.2.7.", "0xc0.0.2.7", "0300.0.519", "3221225991", "192.0.2.256", "１９２.0.2.7"],
    ...[
      "[2001:db8::7]",
      "[2001:db8::%37]",
      "[2001:DB8:0:0:0:0:0:7]",
      "[::ffff:192.0.2.7]",
      "[2001:db8::7",
      "[fe80::1%25eth0]",
    ],
  ],
  port: ["", ":443", ":8080", ":", ":0080", ":65536", ":x", ": "],
  slash: ["/", "//", "\\"],
  text: [
    ...[
      "forms",
      "AbC",
      ".",
      "..",
      "%2e",
      "%2E%2e",
      ".%2e",
      "...",
      "a b",
      "a%20b",
      "a+b",
      "%41",
      "%2F",
      "%2f..",
      "%5c",
      "%25",
    ],
    ...[
      "%2541",
      "%",
      "%4",
      "%zz",
      "%00",
      "%ff",
      "%3F",
      "%23",
      "%26",
      "%3D",
      "ü",
      "%C3%BC",
      "😀",
      "a;b",
      "a=b",
      "a:b",
      "@",
    ],
    ...["'", '"', "<a>", "`", "{a}", "^", "|", "[a]", "~", "\u0001", "\u007f", "\u00a0", "\u3000", "\ufeff", " ", ""],
  ],
  fragment: ["", "#", "#top", "#/f/abc?x=1"],
};

let site: Site;
let browser: Browser;
let page: Page;

before(async () => {
  site = await servePackage();
  browser = await startChromium();
  page = await browser.newPage();
  await page.goto(site.origin);
});

after(async () => {
  await browser?.close();
  site?.stop();
});

function generateUrl(number: number): string {
  const random = createHash("shake256", { outputLength: 256 }).update(`${SEED} ${number}`).digest().values();
  const below = (bound: number): number => (random.next().value ?? 0) % bound;
  const any = (pieces: string[]): string => `${pieces[below(pieces.length)]}`;
  const mostlyUsual = (pieces: string[]): string => (below(3) === 0 ? any(pieces) : `${pieces[0]}`);
  const several = (most: number, piece: () => string): string[] => Array.from({ length: below(most + 1) }, piece);
  const { scheme, user, label, dot, end, address, port, slash, text, fragment } = PIECES;

  const name = (): string => several(3, () => any(label) + mostlyUsual(dot)).join("") + mostlyUsual(end);
  const authority = mostlyUsual(user) + (below(8) === 0 ? any(address) : name()) + mostlyUsual(port);
  const path = several(below(20) === 0 ? 40 : 4, () => mostlyUsual(slash) + any(text)).join("");
  const query = below(2) === 0 ? `?${several(3, () => several(2, () => any(text)).join("=")).join("&")}` : "";
  return mostlyUsual(scheme) + authority + path + query + mostlyUsual(fragment);
}

/** The normal form of each URL, in hexadecimal. That of an invalid URL is empty. */
function formsInRust(urls: string[]): string[] {
  const input = Buffer.concat(urls.flatMap((url) => [Buffer.from(url), Buffer.of(0xff)]));
  return execFileSync("url-normal-forms", { input, encoding: "utf8", maxBuffer: 1 << 30 })
    .split("\n")
    .slice(0, -1);
}

function formsInChromium(urls: string[]): Promise<string[]> {
  return page.evaluate(
    async ({ path, json }) => {
      const { Native }: typeof import("../src/native.js") = await import(path);
      const native = await Native.create();
      const hex = (byte: number): string => byte.toString(16).padStart(2, "0");
      return JSON.parse(json).map((url: string) => Array.from(native.run("url_normal_form", url), hex).join(""));
    },
    { path: "/src/native.js", json: JSON.stringify(urls) },
  );
}

/** Fails with the shortest of the URLs whose two forms differ. */
function assertSameForms(context: TestContext, urls: string[], one: string[], other: string[]): void {
  const valid = one.filter((form) => form !== "").length;
  const differences = urls
    .map((url, index) => [url, ...[one, other].map((forms) => Buffer.from(`${forms[index]}`, "hex").toString())])
    .filter((_, index) => one[index] !== other[index])
    .sort(([a = ""], [b = ""]) => a.length - b.length);
  context.diagnostic(`${urls.length} URLs, of which ${valid} are valid and ${differences.length} differ`);
  assert.ok(valid > urls.length / 4, "too few URLs are valid");
  assert.deepEqual(differences.slice(0, 30), []);
}

function compareForms(name: string, readUrls: () => string[]): void {
  test(`${name} have the same normal form in Rust and in Chromium`, async (context) => {
    const urls = readUrls();
    assertSameForms(context, urls, formsInRust(urls), await formsInChromium(urls));
  });

  test(`${name} keep their normal form when Chromium opens them`, async (context) => {
    // Spaces at the end count as pasted by mistake, although a browser would keep those beyond ASCII.
    const all = readUrls().filter((url) => /^\s*https?:/i.test(url) && !/\p{White_Space}$/u.test(url));
    const forms = formsInRust(all);
    // A host of one label is left out, since it is invalid once its path begins with two slashes.
    const urls = all.filter((_, index) => /^[^/]*[.:]/.test(Buffer.from(`${forms[index]}`, "hex").toString()));
    const opened = await page.evaluate(
      (json) => JSON.parse(json).map((url: string) => (URL.canParse(url) ? new URL(url).href : url)),
      JSON.stringify(urls),
    );
    assertSameForms(context, urls, formsInRust(urls), await formsInChromium(opened));
  });
}

compareForms("generated URLs", () => Array.from({ length: GENERATED_URLS }, (_, number) => generateUrl(number)));

if (PUBLIC_TESTS) {
  compareForms("the web platform's URLs", () => {
    // The file also has comments, which are strings.
    const cases: { input?: string; href?: string }[] = JSON.parse(readFileSync(PUBLIC_TESTS, "utf8"));
    return [...new Set(cases.flatMap(({ input, href }) => [input ?? [], href ?? []].flat()))];
  });
}
