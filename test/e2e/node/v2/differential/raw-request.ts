/** One request of the differential test. `$ID`, `$PEER` and `$CLIENT` are placeholders for each server's own values. */

export interface RawRequest {
  readonly method: string;
  /** The request target, with one character per byte. */
  readonly target: string;
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** One character per byte. If undefined, no Content-Length is sent either. */
  readonly body: string | undefined;
  /** Marks a watch. Its response is read in the background, and compared after a change under the key. */
  readonly watched?: WatchSpec;
  /** A key may expire just before or after the request arrives, so the store's index is not compared. */
  readonly racesExpiry?: boolean;
}

export interface WatchSpec {
  /** The key as it appears in the target. It is never the root, where no change is sure to be seen. */
  readonly key: string;
  readonly isStream: boolean;
  /** The watch may begin with a past event. */
  readonly isFromHistory: boolean;
}

/** A server's IDs and URLs. */
export interface Identity {
  readonly id: string;
  readonly clusterId: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
}

/** Pairs each placeholder with a server's value, longer values first. */
function listPlaceholders({
  id,
  clusterId,
  peerUrl,
  clientUrl,
}: Identity): readonly (readonly [string, string])[] {
  return [
    ["$PEER", peerUrl],
    ["$CLIENT", clientUrl],
    ["$CLUSTER", clusterId],
    ["$ID", id],
  ];
}

/** Replaces placeholders with a server's values. */
function fillPlaceholders(text: string, identity: Identity): string {
  return listPlaceholders(identity).reduce(
    (filled, [placeholder, name]) => filled.replaceAll(placeholder, name),
    text,
  );
}

/** Replaces a server's values with placeholders. */
export function maskIdentity(text: string, identity: Identity): string {
  return listPlaceholders(identity).reduce(
    (left, [placeholder, name]) => left.replaceAll(name, placeholder),
    text,
  );
}

export function encodeRequest(request: RawRequest, identity: Identity): Buffer {
  const body = request.body === undefined ? undefined : fillPlaceholders(request.body, identity);
  const host = request.headers.some(([name]) => name.toLowerCase() === "host")
    ? []
    : [`Host: ${new URL(identity.clientUrl).host}`];
  const lines = [
    `${request.method} ${fillPlaceholders(request.target, identity)} HTTP/1.1`,
    ...host,
    ...request.headers.map(([name, value]) => `${name}: ${value}`),
    ...(body === undefined ? [] : [`Content-Length: ${body.length}`]),
  ];
  return Buffer.from(`${lines.join("\r\n")}\r\n\r\n${body ?? ""}`, "latin1");
}

const SHOWN_BYTES = 300;

/** Formats a request on one line, so that it can be reproduced. */
export function describeRequest({ method, target, headers, body }: RawRequest): string {
  const abbreviate = (text: string): string =>
    text.length > SHOWN_BYTES ? `${text.slice(0, SHOWN_BYTES)}… (${text.length} bytes)` : text;
  const headerText = headers.map(([name, value]) => ` [${name}: ${value}]`).join("");
  return `${method} ${abbreviate(target)}${headerText}${body === undefined ? "" : ` <<< ${JSON.stringify(abbreviate(body))}`}`;
}
