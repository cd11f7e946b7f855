/** The C0 and C1 controls, the line and paragraph separators, and the bidirectional controls. */
const CONTROLS = /[\p{Control}\p{Bidi_Control}\u2028\u2029]/gu;

/** Escapes control characters, so that a server's text can neither control a terminal nor forge a line of a log. */
function printable(text: string): string {
  return text.replace(CONTROLS, (character) => `\\u{${character.charCodeAt(0).toString(16)}}`);
}

/** A lookup failed. The message never contains the key, or a control character. */
export class SilhouetteError extends Error {
  override readonly name = "SilhouetteError";

  /**
   * Why it failed: one of the stable reasons of docs/reference/errors.md, such as `INVALID_KEY` or `UNREACHABLE`. It is
   * `NO_WEBASSEMBLY` if `connect` could not compile the module.
   */
  readonly reason: string;

  constructor(reason: string, message: string, options?: ErrorOptions) {
    super(printable(message), options);
    this.reason = printable(reason);
  }
}

/** Whether the server does not have the list that a request names. */
export function isListGone(error: unknown): boolean {
  return error instanceof SilhouetteError && error.reason === "ROUND_NOT_FOUND";
}
