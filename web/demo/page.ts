/** The script of the page: checks a name, and shows the verdict beside all that the node received. */

import { connect, type Series } from "../src/index.js";

interface SentRequest {
  readonly method: string;
  readonly body: Uint8Array;
}

/** For each method: what the page says while it waits, and what the request contains. */
const METHODS: Record<string, { progress: string; content: string }> = {
  GetShape: { progress: "Asking for today's list", content: "the name of the list" },
  GetHint: { progress: "Fetching the list's hint", content: "the list's identifier" },
  Query: { progress: "Sending the encrypted query", content: "the encrypted query" },
};

const element = <T extends HTMLElement>(id: string): T => document.getElementById(id) as T;
const input = element<HTMLInputElement>("name");
const publishButton = element("publish");

let series: Series | undefined;
let requests: SentRequest[] = [];
let previousQuery: Uint8Array | undefined;
/** The last check that was asked for. Checks run in turn, so that each shows only its own requests. */
let lastCheck = Promise.resolve();

function write(texts: Record<string, string>): void {
  for (const [id, text] of Object.entries(texts)) element(id).textContent = text;
}

function showResult(state: string, verdict: string, detail: string): void {
  element("result").dataset.state = state;
  write({ verdict, detail });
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

const recordingFetch: typeof fetch = (url, options) => {
  const method = `${url}`.split("/").pop() ?? "";
  requests.push({ method, body: options?.body as Uint8Array });
  write({ detail: `${METHODS[method]?.progress}…` });
  return fetch(url, options);
};

async function openSeries(): Promise<Series> {
  const settings = await askSite<{ url: string; series: string }>("GET", "/settings");
  return (await connect(settings.url, { fetch: recordingFetch })).series(settings.series);
}

async function check(name: string): Promise<void> {
  requests = [];
  showResult("busy", "Checking…", name);
  try {
    series ??= await openSeries();
    const begun = performance.now();
    const { value, round, possiblyOld, bytesSent, bytesReceived } = await series.lookUp(name);
    const time = `${Math.round(performance.now() - begun)} ms`;
    const list = possiblyOld ? `${round} (possibly old)` : round;
    write({ sent: kilobytes(bytesSent), received: kilobytes(bytesReceived), time, round: list });
    if (value === null) showResult("absent", "Not on the list", `${name} is not listed.`);
    else showResult("listed", "On the list", `${name} is listed for ${new TextDecoder().decode(value)}.`);
  } catch (error) {
    write({ sent: "–", received: "–", time: "–", round: "–" });
    showResult("failed", "No verdict", `The lookup failed: ${describe(error)}`);
  }
  showRequests();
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
  // Keys are compared byte for byte, and the list is in lower case.
  const name = input.value.trim().toLowerCase();
  if (name !== "") lastCheck = lastCheck.then(() => check(name));
}

async function publish(): Promise<void> {
  // A disabled button would lose the keyboard's focus.
  if (publishButton.ariaDisabled === "true") return;
  publishButton.ariaDisabled = "true";
  element("progress").hidden = false;
  write({ publication: "Publishing a million entries. Lookups go on meanwhile, in today's list." });
  try {
    const { day } = await askSite<{ day: number }>("POST", "/publish");
    write({ publication: `The list of day ${day} is in service. bargains.example is on it every other day.` });
    checkInput();
  } catch (error) {
    write({ publication: `Publishing failed: ${describe(error)}` });
  }
  publishButton.ariaDisabled = "false";
  element("progress").hidden = true;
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
publishButton.addEventListener("click", publish);
