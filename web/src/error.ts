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
