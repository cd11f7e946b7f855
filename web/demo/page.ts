/** The script of the page: checks a key, and shows the verdict beside all that the node received. */

import { type CheckedKeys, connect, type Series, SilhouetteError } from "../src/index.js";
import type { LocalSettings, Publication, Settings, Summary } from "./demo.js";

interface SentRequest {
  readonly method: string;
  readonly body: Uint8Array;
}

/** For each method: what the page says while it waits, and what the request contains. */
const METHODS: Record<string, { progress: string; content: string }> = {
  GetShape: { progress: "Asking for today's list", content: "the list's name and version" },
  GetHint: { progress: "Fetching the list's hint", content: "the list's identifier" },
  DownloadEncoding: { progress: "Downloading the whole list, which is smaller", content: "the list's identifier" },
  Query: { progress: "Sending the encrypted query", content: "the encrypted query" },
};

/** The page's words for the kinds of key other than `url`. */
const WORDS: Record<string, Record<string, string>> = {
  domain: { title: "Is this site on the list?" },
  host: { title: "Is this site on the list?" },
  ip: { title: "Is this address on the list?", label: "IP address" },
  hex: { title: "Is this key on the list?", label: "Hexadecimal key" },
  text: { title: "Is this key on the list?", label: "Key, exactly as it is listed" },
};

/** If the node is on this computer, a longer wait would only delay the news that it has stopped. */
const LOCAL_TIMEOUT_MS = 10_000;

const element = <T extends HTMLElement>(id: string): T => document.getElementById(id) as T;
const input = element<HTMLInputElement>("name");
const publishButton = element("publish");
const tamperSwitch = element<HTMLInputElement>("tamper");

let requests: SentRequest[] = [];
let previousQuery: Uint8Array | undefined;
/** The last check that was asked for. Checks run in turn, so that each shows only its own requests. */
let lastCheck = Promise.resolve();

function write(texts: Record<string, string>): void {
  for (const [id, text] of Object.entries(texts)) element(id).textContent = text;
}

function showResult(state: string, verdict: string, detail: string, signature = ""): void {
  element("result").dataset.state = state;
  write({ verdict, detail, signature });
}

const describe = (error: unknown): string => (error instanceof Error ? error.message : `${error}`);
const kilobytes = (bytes: number): string => `${(bytes / 1000).toFixed(1)} KB`;

/** Asks the server of this page, which takes no part in lookups. */
async function askSite<T>(method: string, path: string): Promise<T> {
  const response = await fetch(path, { method }).catch(() => {
    throw new Error("the demonstration has stopped; run make demo-browser again");
  });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

/** Records each request, and plays a dishonest proxy if the switch is on. */
const demoFetch: typeof fetch = async (url, options) => {
  const method = `${url}`.split("/").pop() ?? "";
  requests.push({ method, body: options?.body as Uint8Array });
  write({ detail: `${METHODS[method]?.progress}…` });
  const response = await fetch(url, options);
  if (!["Query", "DownloadEncoding"].includes(method) || !tamperSwitch.checked) return response;
  const body = new Uint8Array(await response.arrayBuffer());
  const middle = body.length >> 1;
  return new Response(
    body.map((byte, index) => (index === middle || index === middle + 1 ? ~byte : byte)),
    response,
  );
};

/** The public key comes from the site. If the node could choose it, the signature would prove nothing. */
const settings = askSite<Settings | LocalSettings>("GET", "/settings");
let series: Series | undefined;

async function openSeries(): Promise<Series> {
  const given = await settings;
  const { url, series: name, publicKey } = given;
  const client = await connect(url, { fetch: demoFetch, ...("day" in given && { timeoutMs: LOCAL_TIMEOUT_MS }) });
  return client.series(name, { publicKey });
}

async function check(key: string): Promise<void> {
  requests = [];
  showResult("busy", "Checking…", key);
  try {
    series ??= await openSeries();
    const begun = performance.now();
    const lookup = await series.check([key]);
    // A tiny list may be downloaded. With a copy, the next check would have no answer to tamper with.
    if (lookup.method === "download") series = undefined;
    const time = `${Math.round(performance.now() - begun)} ms`;
    const round = lookup.possiblyOld ? `${lookup.round} (possibly old)` : lookup.round;
    write({ sent: kilobytes(lookup.bytesSent), received: kilobytes(lookup.bytesReceived), time, round });
    showVerdict(key, lookup, (await settings).publicKey);
  } catch (error) {
    write({ sent: "–", received: "–", time: "–", round: "–" });
    showFailure(error);
  }
  showRequests();
}

function showVerdict(key: string, { results: [result], signedAt }: CheckedKeys, publicKey: string): void {
  const time = signedAt?.toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "short" });
  const signature = `✓ Signature checked with the key ${publicKey.slice(0, 8)}…\nSigned on ${time}`;
  switch (result?.verdict) {
    case "listed": {
      const remark =
        result.value.length > 0 ? `, which is listed with “${new TextDecoder().decode(result.value)}”` : "";
      showResult("listed", "On the list", `It matches the entry ${result.matched}${remark}.`, signature);
      break;
    }
    case "unlisted":
      showResult("absent", "Not on the list", `${key} matches no entry.`, signature);
      break;
    case "invalid":
      showResult("failed", "No verdict", `“${key}” is ${result.problem}.`);
  }
}

function showFailure(error: unknown): void {
  if (error instanceof SilhouetteError && error.reason === "INCONSISTENT") {
    showResult("failed", "Tampering caught", `There is no verdict, because ${describe(error)}.`);
  } else {
    showResult("failed", "No verdict", `The lookup failed: ${describe(error)}`);
  }
}

function showRequests(): void {
  const rows = element<HTMLTableSectionElement>("requests");
  rows.replaceChildren();
  for (const { method, body } of requests) {
    const row = rows.insertRow();
    for (const text of [method, METHODS[method]?.content ?? "", body.length.toLocaleString("en")]) {
      row.insertCell().textContent = text;
    }
  }
  draw(requests.flatMap(({ body }) => [...body]));

  const query = requests.findLast(({ method }) => method === "Query")?.body;
  let comparison = "Each dot is one byte of your requests. Check the same name again, and watch them change.";
  if (query && query.length === previousQuery?.length) {
    const changed = query.filter((byte, index) => byte !== previousQuery?.[index]).length;
    const share = ((100 * changed) / query.length).toFixed(1);
    comparison = `Each dot is one byte. This query has the same size as the last, and ${share} % of its bytes differ.`;
  }
  write({ comparison });
  previousQuery = query ?? previousQuery;
}

/** Draws each byte as a grey dot. */
function draw(bytes: number[]): void {
  const canvas = element<HTMLCanvasElement>("noise");
  canvas.height = Math.max(128, Math.ceil(Math.sqrt(bytes.length / 2)));
  canvas.width = 2 * canvas.height;
  const image = new ImageData(canvas.width, canvas.height);
  for (const [index, byte] of bytes.entries()) image.data.set([byte, byte, byte, 255], 4 * index);
  canvas.getContext("2d")?.putImageData(image, 0, 0);
}

function checkInput(): void {
  const key = input.value;
  if (key !== "") lastCheck = lastCheck.then(() => check(key));
}

function showSummary({ entries, covered, skipped, warnings }: Summary): void {
  const count = (number: number): string => number.toLocaleString("en");
  write({ entries: count(entries), covered: count(covered), skipped: count(skipped) });
  write({ "warning-count": warnings.length === 1 ? "1 warning" : `${warnings.length} warnings` });
  element("warnings").hidden = warnings.length === 0;
  const items = warnings.map((textContent) => Object.assign(document.createElement("li"), { textContent }));
  element("warning-list").replaceChildren(...items);
}

async function publish({ file }: LocalSettings): Promise<void> {
  // A disabled button would lose the keyboard's focus.
  if (publishButton.ariaDisabled === "true") return;
  publishButton.ariaDisabled = "true";
  element("progress").hidden = false;
  write({ publication: "Publishing and signing. Lookups go on meanwhile, in the list that is in service." });
  try {
    const { day, ...summary } = await askSite<Publication>("POST", "/publish");
    showSummary(summary);
    const news = `The list of day ${day} is in service. bargains.example is on it every other day.`;
    write({ publication: file === undefined ? news : `Version ${day} of the list is in service.` });
    checkInput();
  } catch (error) {
    write({ publication: `Publishing failed, and the old list stays in service.\n${describe(error)}` });
  }
  publishButton.ariaDisabled = "false";
  element("progress").hidden = true;
}

/** Replaces the words about the made-up list if the site serves a file of the user. */
function describeLocalList({ file, keys }: LocalSettings): void {
  if (file === undefined) return;
  write({
    list: `your list ${file}, with a signature`,
    publish: "Publish the file again",
    publication: "",
    ...WORDS[keys],
  });
  element("suggestions").hidden = true;
  input.placeholder = "";
}

/** Replaces those words if another server has the list, whose publisher and kind of key the site does not know. */
function describeRemoteList({ url, series }: Settings): void {
  write({
    server: new URL(url).host,
    list: `the list “${series}”`,
    title: "Is it on the list?",
    label: "URL, name or other key",
  });
  for (const id of ["suggestions", "publishing"]) element(id).hidden = true;
  input.placeholder = "";
}

element("form").addEventListener("submit", (event) => {
  event.preventDefault();
  checkInput();
});
for (const suggestion of document.querySelectorAll(".suggestions button")) {
  suggestion.addEventListener("click", () => {
    input.value = suggestion.textContent ?? "";
    checkInput();
  });
}
tamperSwitch.addEventListener("change", checkInput);
const given = await settings;
if ("day" in given) {
  publishButton.addEventListener("click", () => publish(given));
  describeLocalList(given);
  showSummary(given);
} else {
  describeRemoteList(given);
}
