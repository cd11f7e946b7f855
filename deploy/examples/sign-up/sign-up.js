// A sign-up form that warns of a breached password, and lets the visitor continue if the check fails.
//
// docs/guides/passwords.md publishes its list. Copy both files into a folder that has the package, fill in the public key, and
// serve the folder over HTTPS, since `crypto.subtle` otherwise exists only for pages from the visitor's own machine.
//
// The password is hashed exactly as it was typed. It is checked once, when the form is submitted, because each check makes the
// server scan the whole list. A visitor can skip this check, so a rule needs the same check in the back end.

import { connect } from "silhouette-client";

const SERVER = "http://127.0.0.1:7604";
const PUBLIC_KEY = "THE 64 DIGITS OF $KEY";

// A check against a billion hashes transfers nearly a megabyte, which takes this long at about 1 Mbit/s.
const TIMEOUT_MS = 10_000;

let breached;

/** Resolves to "listed" or "unlisted", or to "unknown" if the check has failed. */
async function checkPassword(password) {
  try {
    const digest = await crypto.subtle.digest("SHA-1", new TextEncoder().encode(password));
    const hash = Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, "0")).join("");
    breached ??= (await connect(SERVER, { timeoutMs: TIMEOUT_MS })).series("breached", { publicKey: PUBLIC_KEY });
    const [result] = (await breached.check([hash])).results;
    if (result.verdict === "invalid") throw new Error(`the hash is ${result.problem}`);
    return result.verdict;
  } catch (error) {
    console.warn("The password was not checked:", error.reason ?? error.name, error.message);
    return "unknown";
  }
}

const form = document.forms[0];
const [input, button, output] = form;
let warnedOf;

form.addEventListener("submit", async (event) => {
  const password = input.value;
  if (password === warnedOf) return;
  event.preventDefault();
  button.disabled = true;
  output.value = "Checking the password...";
  const verdict = await checkPassword(password);
  button.disabled = false;
  output.value = "";
  if (verdict === "listed") {
    warnedOf = password;
    output.value = "This password has appeared in a data breach. Choose another, or sign up again to keep it.";
  } else if (password === input.value) {
    form.submit();
  } else {
    output.value = "The password has changed. Please sign up again.";
  }
});
