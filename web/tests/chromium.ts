/** Starts the system's Chromium without a window, and calls the package in its pages. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Browser, chromium, type JSHandle, type Page } from "playwright-core";
import { Site } from "../demo/site.js";
import type { Client, Options, Series, SeriesOptions } from "../src/index.js";

export const CHROMIUM_FLAGS = ["--disable-gpu", "--disable-quic"];

/** The program that the variable CHROMIUM or FIREFOX names, or else the one on the PATH. */
export function findBrowser(name: "chromium" | "firefox"): string {
  const variable = name.toUpperCase();
  const candidates = (process.env.PATH ?? "").split(delimiter).map((folder) => join(folder, name));
  const path = process.env[variable] ?? candidates.find((path) => existsSync(path));
  if (!path) throw new Error(`${name} is not on the PATH; install it, or name the program in ${variable}`);
  return path;
}

export function startChromium(): Promise<Browser> {
  return chromium.launch({ executablePath: findBrowser("chromium"), args: CHROMIUM_FLAGS });
}

/** Serves an empty page, the package under `/src`, and the scripts of these folders. */
export function servePackage(...folders: string[]): Promise<Site> {
  return Site.start(0, [fileURLToPath(new URL("..", import.meta.url)), ...folders], { "GET /": async () => "" });
}

/** Unpacks the package of a release such as `0.10` into a site's folder. Returns the path from which pages import it. */
export function unpackRelease(release: string, folder: string): string {
  const archive = fileURLToPath(new URL(`../../tests/silhouette-client-${release}.0.tgz`, import.meta.url));
  mkdirSync(join(folder, release), { recursive: true });
  execFileSync("tar", ["-xzf", archive, "-C", join(folder, release)]);
  return `/${release}/package/build/src/index.js`;
}

/** Connects in a page of `servePackage`. */
export function connectIn(page: Page, url: string, options: Omit<Options, "fetch"> = {}): Promise<JSHandle<Client>> {
  return page.evaluateHandle(
    async ({ path, url, options }): Promise<Client> => (await import(path)).connect(url, options),
    { path: "/src/index.js", url, options },
  );
}

/** The calls of a series that lives in a page. Their errors keep their reasons. */
export type SeriesInPage = Pick<Series, "check" | "has" | "get" | "lookUp" | "getMany">;

export function seriesIn(client: JSHandle<Client>, name: string, options?: SeriesOptions): SeriesInPage {
  const forward =
    (method: keyof SeriesInPage) =>
    async (...parameters: unknown[]) => {
      const { result, error } = await client.evaluate(
        async (client, { name, options, method, parameters }) => {
          try {
            const series = client.series(name, options);
            return { result: await Reflect.apply(series[method], series, parameters) };
          } catch (error) {
            const { reason, message } = error as { reason: string; message: string };
            return { error: { reason, message } };
          }
        },
        { name, options, method, parameters },
      );
      if (error) throw Object.assign(new Error(), error);
      return result;
    };
  return {
    check: forward("check"),
    has: forward("has"),
    get: forward("get"),
    lookUp: forward("lookUp"),
    getMany: forward("getMany"),
  };
}
