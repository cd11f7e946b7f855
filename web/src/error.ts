/** A lookup failed. The message never contains the key. */
export class SilhouetteError extends Error {
  override readonly name = "SilhouetteError";

  /** Why it failed: one of the stable reasons of docs/reference/typescript.md, such as `INVALID_KEY` or `UNREACHABLE`. */
  readonly reason: string;

  constructor(reason: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.reason = reason;
  }
}

/** Whether the server does not have the list that a request names. */
export function isListGone(error: unknown): boolean {
  return error instanceof SilhouetteError && error.reason === "ROUND_NOT_FOUND";
}
