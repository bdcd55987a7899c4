/**
 * Serves one token over HTTP with the real discovery rules. It implements only as much of the service as the bootstrap
 * tests need.
 */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { onTestFinished } from "vitest";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";

interface Entry {
  readonly id: string;
  readonly value: string;
  readonly index: number;
}

export interface TokenService {
  readonly tokenUrl: string;
  /** Registers on behalf of another node. */
  register(name: string, peerUrls?: readonly string[]): void;
  names(): readonly string[];
  close(): Promise<void>;
}

export async function startTokenService(size: number): Promise<TokenService> {
  const entries: Entry[] = [];
  const waiting = new Set<() => void>();
  let index = 10;
  let tokenUrl = "";

  const add = (id: string, value: string): Entry => {
    const entry = { id, value, index: ++index };
    entries.push(entry);
    for (const look of waiting) look();
    return entry;
  };
  const node = ({ id, value, index: at }: Entry) => ({
    key: `/t/${id}`,
    value,
    createdIndex: at,
    modifiedIndex: at,
  });
  const send = (response: ServerResponse, status: number, body: object): void => {
    response.writeHead(status, { "X-Etcd-Index": String(index) }).end(JSON.stringify(body));
  };
  const server = createServer((request, response) => {
    const url = new URL(request.url ?? "", "http://t");
    const id = url.pathname.split("/")[2] ?? "";
    if (id === "_config")
      return send(response, 200, { action: "get", node: { key: "size", value: String(size) } });
    if (request.method === "PUT") {
      let body = "";
      request.on("data", (chunk: Buffer) => {
        body += chunk.toString();
      });
      request.on("end", () => {
        if (entries.some((entry) => entry.id === id))
          return send(response, 412, { errorCode: 105, message: "Key already exists", cause: id, index });
        const value = new URLSearchParams(body).get("value") ?? "";
        return send(response, 201, { action: "create", node: node(add(id, value)) });
      });
      return;
    }
    if (url.searchParams.get("wait") !== "true")
      return send(response, 200, { action: "get", node: { key: "/t", dir: true, nodes: entries.map(node) } });
    const from = Number(url.searchParams.get("waitIndex"));
    const look = (): void => {
      const found = entries.find((entry) => entry.index >= from && (id === "" || entry.id === id));
      if (found === undefined) return;
      waiting.delete(look);
      send(response, 200, { action: "create", node: node(found) });
    };
    waiting.add(look);
    look();
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("no port");
  tokenUrl = `http://127.0.0.1:${address.port}/t`;
  const close = async (): Promise<void> => {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  };
  onTestFinished(close);
  return {
    tokenUrl,
    register(name, peerUrls = [`http://${name}:2380`]) {
      const value = peerUrls.map((each) => `${name}=${each}`).join(",");
      add(formatId(computeMemberId(peerUrls, tokenUrl)), value);
    },
    names: () => entries.map(({ value }) => value.split("=")[0] ?? ""),
    close,
  };
}
