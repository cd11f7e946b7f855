/** The page with the options. It saves them only after a verified check, so that a typo cannot turn the warnings off. */

import { element } from "./element.js";
import { explain, loadOptions, openList, permissionFor, saveOptions } from "./list.js";

const url = element<HTMLInputElement>("url");
const series = element<HTMLInputElement>("series");
const keys = element<HTMLTextAreaElement>("keys");
const button = element<HTMLButtonElement>("save");

function report(text: string, className = ""): void {
  Object.assign(element("result"), { textContent: text, className });
}

async function save(): Promise<void> {
  const options = { url: url.value, series: series.value.trim(), publicKeys: keys.value.match(/[^\s,]+/g) ?? [] };
  if (!options.publicKeys.every((key) => /^[0-9a-f]{64}$/i.test(key))) {
    throw new Error("Each public key has 64 characters, from 0 to 9 and a to f. Enter nothing but the keys.");
  }
  // Firefox asks for a permission only before the first `await` after a click.
  await chrome.permissions.request(permissionFor(options.url));
  const check = await openList(options);
  const { results, signedAt } = await check(["https://example.com/"]);
  if (results[0]?.verdict === "invalid") throw new Error("This is not a list of URLs, domains or hosts.");
  await saveOptions(options);
  report(`Saved. The list was signed on ${signedAt?.toLocaleString()}. Pages that you open from now on are checked.`);
}

element("options").addEventListener("submit", async (event) => {
  event.preventDefault();
  button.disabled = true;
  report("Trying the list…");
  await save().catch((error) => report(`Not saved. ${explain(error)}`, "problem"));
  button.disabled = false;
});

const saved = await loadOptions();
if (saved) [url.value, series.value, keys.value] = [saved.url, saved.series, saved.publicKeys.join("\n")];
button.disabled = false;
