/** Reads the results of a call, as `State::results` in `native/src/exports.rs` writes them. */

import { FieldReader } from "./fields.js";
import type { Traffic } from "./transport.js";
import type { CheckedKeys, KeyResult } from "./types.js";

export function readResults(output: Uint8Array, method: CheckedKeys["method"], traffic: Traffic): CheckedKeys {
  const fields = new FieldReader(output);
  const list = { round: fields.text(), possiblyOld: fields.flag(), verified: fields.flag() };
  const signedMs = fields.text();
  const signedAt = signedMs ? new Date(Number(signedMs)) : null;
  const results: KeyResult[] = [];
  while (fields.hasMore) results.push(readResult(fields));
  return { results, ...list, signedAt, method, ...traffic };
}

function readResult(fields: FieldReader): KeyResult {
  const [verdict, text, value] = [fields.text(), fields.text(), fields.bytes()];
  if (verdict === "listed") return { verdict, matched: text, value };
  return verdict === "unlisted" ? { verdict } : { verdict: "invalid", problem: text };
}
