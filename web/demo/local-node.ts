/** A real node or mirror on loopback, for the demonstration and the tests. */

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

const POLL_MS = 100;

export class LocalNode {
  /** The folder with its data and its log, in which commands run. */
  readonly folder = mkdtempSync(join(tmpdir(), "silhouette-web-"));
  clientAddress = "";
  webAddress = "";
  readonly #programs: string;
  #process: ChildProcess | undefined;

  /** The programs are in this folder, or else on the PATH. */
  constructor(programs = "") {
    this.#programs = programs;
  }

  /** Starts the node, and waits until it is ready. Pages of `origin` may use it. */
  async start(origin: string, ...flags: string[]): Promise<void> {
    await this.#launch(origin, (peer) => ["--dev", "--data-dir", "data", "--peer-addr", peer, ...flags]);
  }

  /** Starts a mirror of this series instead, and waits until it holds the list. */
  async startMirror(origin: string, of: LocalNode, series: string): Promise<void> {
    await this.#launch(origin, () => ["mirror", "--of", of.clientAddress, "--series", series]);
  }

  async #launch(origin: string, words: (peerAddress: string) => string[]): Promise<void> {
    const [client = "", peer = "", http = "", web = ""] = await freeAddresses(4);
    [this.clientAddress, this.webAddress] = [client, web];
    const addresses = ["--client-addr", client, "--http-addr", http, "--web-addr", web];
    const log = join(this.folder, "node.log");
    const node = spawn(
      join(this.#programs, "silhouette-server"),
      [...words(peer), "--web-origins", origin, ...addresses],
      {
        cwd: this.folder,
        stdio: ["ignore", "ignore", openSync(log, "w")],
      },
    );
    await once(node, "spawn");
    this.#process = node;
    if (!(await waitUntilReady(node, http))) throw new Error(`the node did not start:\n${readFileSync(log)}`);
  }

  /** Runs `silhouettectl` with these words and this standard input. If it fails, its messages are those of the error. */
  async run(words: string[], input = ""): Promise<{ stdout: string; stderr: string }> {
    // The user's own settings could send the command to a real cluster.
    const env = { PATH: process.env.PATH, SILHOUETTECTL_ENDPOINTS: this.clientAddress };
    const command = promisify(execFile)(join(this.#programs, "silhouettectl"), words, { cwd: this.folder, env });
    // If the command does not read all of its input, its exit code says why.
    command.child.stdin?.on("error", () => {}).end(input);
    return command.catch((cause) => {
      throw new Error(cause.stderr?.trim() || cause.message, { cause });
    });
  }

  /** Like `run`, but returns only the standard output. */
  async control(words: string[], input = ""): Promise<string> {
    return (await this.run(words, input)).stdout;
  }

  /** Replaces the list of a series. Each line is a key, or a key, a tab and a value. */
  async publish(series: string, lines: string[], ...flags: string[]): Promise<void> {
    await this.run(["series", "publish", series, "--from", "-", ...flags], `${lines.join("\n")}\n`);
  }

  /** Writes a private key for signing lists to this file in the node's folder, and returns the public key. */
  async createKey(file: string): Promise<string> {
    return (await this.control(["series", "keygen", file])).trim();
  }

  /** Stops the node, and deletes its folder. */
  async stop(): Promise<void> {
    if (this.#process && isRunning(this.#process)) {
      this.#process.kill("SIGKILL");
      await once(this.#process, "exit");
    }
    rmSync(this.folder, { recursive: true, force: true });
  }
}

function isRunning({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode === null && signalCode === null;
}

/** Waits until a server answers `/readyz` at this address. Returns false if it ends before that. */
export async function waitUntilReady(server: ChildProcess, address: string): Promise<boolean> {
  while (!(await fetch(`http://${address}/readyz`).catch(() => undefined))?.ok) {
    if (!isRunning(server)) return false;
    await sleep(POLL_MS);
  }
  return true;
}

export async function freeAddresses(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const addresses = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return addresses;
}
