/** Explains why a request has not reached a node. Each text continues a sentence that ends with the URL. */

/** A browser does not tell a page why a request failed, nor the status of a response without CORS headers. Node.js does. */
export function explainNetworkError(error: unknown, hasAnswered: boolean): string {
  if (!globalThis.location) {
    const cause = firstCause(error);
    if (/certificate/i.test(cause)) return `: ${cause}; check the host, or name a private CA in NODE_EXTRA_CA_CERTS`;
    if (/proxy/i.test(cause)) return `: ${cause}; check the proxy's credentials, and that it allows this host`;
    return hasAnswered ? `: ${cause}` : `: ${cause}; check that the URL leads to a node's --web-addr`;
  }
  return hasAnswered
    ? "; it has answered before, so the network or the server is down, or a proxy refuses without CORS headers"
    : `; check that it is a node's --web-addr, that its --web-origins has ${location.origin}, and that any content ` +
        "security policy allows it in connect-src";
}

/** For a response that is not gRPC-Web. */
export function explainResponse({ status, headers, ok }: Response): string {
  const answered = `answered with HTTP status ${status}`;
  if (status === 429) return `${answered}; try again later, and look up less often, or raise the proxy's limit`;
  // A server of static files may answer a POST with 501.
  if (status >= 500 && status !== 501) return `${answered}; try again later, and check the servers behind it`;
  if (status === 413) return `${answered}; its proxy must accept requests of 2 MiB`;
  // Extensions, and pages that share the origin of a proxy, get to see the node's refusal.
  if (status === 403 && globalThis.location) return `${answered}; add ${location.origin} to the node's --web-origins`;
  if ([401, 403, 407].includes(status)) return `${answered}; a proxy or gateway does not let this client through`;
  if (!ok) return `does not act as a node's --web-addr: it ${answered}`;
  const content = headers.get("content-type")?.split(";")[0] ?? "other content";
  return `${answered}, but with ${content} instead of gRPC-Web; check the URL, and whether this network has a login page`;
}

/** The message of the error at the end of a chain of causes, such as a refused connection or an unknown CA. */
export function firstCause(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error instanceof AggregateError ? error.errors[0] : error.cause;
  return (cause instanceof Error && firstCause(cause)) || error.message.trim();
}
