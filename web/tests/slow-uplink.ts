/** A TCP relay on loopback whose connections share a limited rate towards the server. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";

const SLICE_BYTES = 4_096;

export class SlowUplink {
  readonly #server = createServer();
  readonly #sockets = new Set<Socket>();
  readonly #bitsPerSecond: number;
  /** When the link has carried all that it was given. */
  #freeAt = 0;

  constructor(bitsPerSecond: number) {
    this.#bitsPerSecond = bitsPerSecond;
  }

  /** Starts the relay in front of this address, and returns its URL. */
  async to(address: string): Promise<string> {
    const { hostname, port } = new URL(`http://${address}`);
    this.#server.on("connection", (client) => {
      const server = connect(Number(port), hostname);
      this.#sockets.add(client).add(server);
      // Either side may close its connection at any time.
      pipeline(client, (chunks) => this.#throttle(chunks), server).catch(() => {});
      pipeline(server, client).catch(() => {});
    });
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async *#throttle(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      for (let start = 0; start < chunk.length; start += SLICE_BYTES) {
        const slice = chunk.subarray(start, start + SLICE_BYTES);
        this.#freeAt = Math.max(this.#freeAt, performance.now()) + (8_000 * slice.length) / this.#bitsPerSecond;
        await sleep(this.#freeAt - performance.now());
        yield slice;
      }
    }
  }
}
