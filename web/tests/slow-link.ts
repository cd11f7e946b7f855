/**
 * A TCP relay that acts as a slow or distant link, and counts the round trips of HTTP/1.1. It sees preflights, which a page
 * does not. It models delay and bandwidth, but no handshakes, loss or slow start.
 */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** A slow link delivers a long request bit by bit. */
const SLICE_BYTES = 4_096;

export interface LinkSettings {
  readonly roundTripMs: number;
  /** All connections share the bandwidth of each direction. */
  readonly bitsPerSecond: { readonly up: number; readonly down: number };
}

export class SlowLink {
  /** The length of the longest chain of requests so far, in which each was sent after the response to the one before. */
  roundTrips = 0;
  readonly #server = createServer({ noDelay: true });
  readonly #sockets = new Set<Socket>();
  readonly #settings: LinkSettings;
  /** When each direction has sent all that it was given. */
  readonly #freeAt = { up: 0, down: 0 };

  constructor(settings: LinkSettings) {
    this.#settings = settings;
  }

  /** Starts the relay in front of this address, and returns its URL. */
  async to(address: string): Promise<string> {
    const { hostname, port } = new URL(`http://${address}`);
    this.#server.on("connection", (client) => {
      const server = connect({ host: hostname, port: Number(port), noDelay: true });
      let placeInChain = 0;
      client.on("data", () => {
        placeInChain = this.roundTrips + 1;
      });
      this.#carry("up", client, server);
      this.#carry("down", server, client, () => {
        this.roundTrips = Math.max(this.roundTrips, placeInChain);
      });
    });
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #carry(direction: "up" | "down", source: Socket, destination: Socket, onArrival?: () => void): void {
    const { roundTripMs, bitsPerSecond } = this.#settings;
    this.#sockets.add(source);
    let delivered = Promise.resolve();
    source.on("data", (chunk: Buffer) => {
      for (let start = 0; start < chunk.length; start += SLICE_BYTES) {
        const slice = chunk.subarray(start, start + SLICE_BYTES);
        const begunAt = Math.max(this.#freeAt[direction], performance.now());
        const sentAt = begunAt + (8_000 * slice.length) / bitsPerSecond[direction];
        this.#freeAt[direction] = sentAt;
        delivered = delivered.then(async () => {
          const remainingMs = sentAt + roundTripMs / 2 - performance.now();
          if (remainingMs > 0) await sleep(remainingMs);
          onArrival?.();
          destination.write(slice);
        });
      }
    });
    // Either side may close its connection at any time.
    source.on("error", () => {}).on("close", () => delivered.then(() => destination.end()));
  }
}
