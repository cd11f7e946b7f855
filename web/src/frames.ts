/** The frames in the bodies of gRPC-Web: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-WEB.md */

/** A frame begins with one byte of flags and four of length. */
const HEADER_BYTES = 5;
const TRAILERS_FLAG = 0x80;

export function frame(message: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(HEADER_BYTES + message.length);
  new DataView(bytes.buffer).setUint32(1, message.length);
  bytes.set(message, HEADER_BYTES);
  return bytes;
}

/** Finds the messages in a response's body while it arrives. */
export class FrameReader {
  /** Whether the body begins with a message, or at least a byte of one, and so is not a bare refusal. */
  hasMessage: boolean | undefined;
  trailers: Headers | undefined;
  #chunks: Uint8Array[] = [];
  /** The bytes in those chunks, and how many it takes to read on. */
  #bytes = 0;
  #neededBytes = HEADER_BYTES;

  /** Takes the next bytes, and returns the messages that they complete. */
  add(chunk: Uint8Array): Uint8Array[] {
    if (chunk[0] !== undefined) this.hasMessage ??= !(chunk[0] & TRAILERS_FLAG);
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.trailers || this.#bytes < this.#neededBytes) return [];
    const messages: Uint8Array[] = [];
    let rest = this.#join();
    while (!this.trailers) {
      const header = new DataView(rest.buffer, rest.byteOffset);
      this.#neededBytes = HEADER_BYTES + (rest.length < HEADER_BYTES ? 0 : header.getUint32(1));
      if (rest.length < this.#neededBytes) break;
      const content = rest.subarray(HEADER_BYTES, this.#neededBytes);
      if (header.getUint8(0) & TRAILERS_FLAG) this.trailers = readTrailers(content);
      else messages.push(content);
      rest = rest.subarray(this.#neededBytes);
    }
    [this.#chunks, this.#bytes] = [[rest], rest.length];
    return messages;
  }

  #join(): Uint8Array {
    const joined = new Uint8Array(this.#bytes);
    let offset = 0;
    for (const chunk of this.#chunks) {
      joined.set(chunk, offset);
      offset += chunk.length;
    }
    return joined;
  }
}

function readTrailers(content: Uint8Array): Headers {
  const fields = new TextDecoder().decode(content).matchAll(/^([\w-]+):([ -~]*)/gm);
  return new Headers([...fields].map(([, name = "", value = ""]) => [name, value]));
}
