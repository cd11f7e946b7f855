/** What the calls of a series take and return. */

/** A key as a person types it, such as a URL or an IP address. A string stands for its UTF-8 bytes. */
export type Key = string | Uint8Array;

/** Settings of a call. */
export interface CallOptions {
  /** Aborts the call, which then fails with the signal's reason. Other calls continue. */
  readonly signal?: AbortSignal | undefined;
}

/** Settings of `check` and `getMany`. */
export interface GetManyOptions extends CallOptions {
  /** Sends this many queries, however few keys there are, so that the node does not learn their number. */
  readonly exactly?: number | undefined;
}

/** Which list a call has read, and what that cost. */
export interface LookupDetails {
  /** The list that was read, such as `blocklist/7`. */
  readonly round: string;
  /** Whether the server could not confirm that this is the current list, or this client has seen one that was signed later. */
  readonly possiblyOld: boolean;
  /** Whether the list is signed with one of the series' public keys. Without `publicKey` it is always false. */
  readonly verified: boolean;
  /** When the list was signed, or `null` if it is not signed. Rely on it only if the list is `verified`. */
  readonly signedAt: Date | null;
  /** Whether the call sent queries, or read a downloaded copy of the list. */
  readonly method: "queries" | "download";
  /** Bytes in the bodies of all requests. */
  readonly bytesSent: number;
  /** Bytes in the bodies of all responses. The first lookup in each list also fetches its manifest and hints. */
  readonly bytesReceived: number;
}

/** The result of `lookUp`. */
export interface Lookup extends LookupDetails {
  /** The key's value, or `null` if it is not in the list. A list of bare keys has empty values. */
  readonly value: Uint8Array | null;
  /** The entry that matched, in its normal form, or `null`. It may be wider than the key: a parent domain, a folder or a range. */
  readonly matched: string | null;
}

/** The result of `getMany`. Its arrays are in the order of the keys. */
export interface Lookups extends LookupDetails {
  /** Each key's value, or `null` if it is not in the list. */
  readonly values: (Uint8Array | null)[];
  /** The entry that each key matched, or `null`. */
  readonly matched: (string | null)[];
}

/** What a list says about one key. Only `verdict` tells the three cases apart. */
export type KeyResult =
  | {
      readonly verdict: "listed";
      /**
       * The entry that matched, in its normal form. It may be wider than the key: `phishing.example` in a list of domains,
       * `docs.shared.example/forms` in a list of URLs, or `192.0.2.0/25` in a list of addresses.
       */
      readonly matched: string;
      /** The entry's value. A list of bare keys has empty values. */
      readonly value: Uint8Array;
    }
  | { readonly verdict: "unlisted" }
  | {
      /** The key is not valid for this list. Treat it as "unknown", since the intended key may be listed. */
      readonly verdict: "invalid";
      /** What is wrong with the key, such as "not a valid host name". It never contains the key. */
      readonly problem: string;
    };

/** The result of `check`. */
export interface CheckedKeys extends LookupDetails {
  /** The result of each key, in the order of the keys. */
  readonly results: KeyResult[];
}
