/** Sends requests to a peer port, either as another member would or with deliberate mistakes. */
import { once } from "node:events";
import { type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import { CLUSTER, type Wire } from "./wire.ts";

/** The headers that etcd 3.5.16 sends as member 3. */
export const GOOD: Readonly<Record<string, string>> = {
  "X-Server-From": "3",
  "X-Server-Version": "3.5.16",
  "X-Min-Cluster-Version": "3.0.0",
  "X-Etcd-Cluster-Id": CLUSTER.toString(16),
  "X-Peerurls": "http://127.0.0.1:1",
  "X-Raft-To": "1",
};

export interface PeerResponse {
  readonly status: number;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
}

/** Returns the valid headers, minus the named ones. */
export function headersWithout(...names: readonly string[]): OutgoingHttpHeaders {
  return Object.fromEntries(Object.entries(GOOD).filter(([name]) => !names.includes(name)));
}

/** Sends a request, and resolves with the response before its body has been read. */
export async function openRequest(
  wire: Pick<Wire, "port">,
  method: string,
  path: string,
  headers: OutgoingHttpHeaders = GOOD,
  body?: Uint8Array,
): Promise<IncomingMessage> {
  const outgoing = request({ host: "127.0.0.1", port: wire.port, method, path, headers, agent: false });
  outgoing.end(body);
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  // Many tests break connections on purpose.
  outgoing.on("error", () => undefined);
  response.on("error", () => undefined);
  return response;
}

export async function sendRequest(...args: Parameters<typeof openRequest>): Promise<PeerResponse> {
  const response = await openRequest(...args);
  const chunks: Buffer[] = [];
  for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk);
  const { statusCode = 0, headers } = response;
  return { status: statusCode, headers, body: Buffer.concat(chunks).toString("utf8") };
}
