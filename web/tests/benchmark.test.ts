/** How `make bench PARTS=browser` judges its figures. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Report } from "../bench/report.js";

test("a missed target is named, and only a missed guard fails the benchmark", (context) => {
  const folder = mkdtempSync(join(tmpdir(), "silhouette-report-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const log = context.mock.method(console, "log", () => {});
  const report = new Report(join(folder, "report.json"));
  report.add("browser", "latency", "ms", 220, { target: 200 });
  report.add("browser", "traffic", "KB", 75, { guard: 75 });
  assert.equal(report.finish(), 0);
  assert.match(String(log.mock.calls.at(-1)?.arguments[0]), /targets were missed.*\nlatency/);
  report.add("browser", "traffic", "KB", 76, { guard: 75 });
  assert.equal(report.finish(), 1);
});
