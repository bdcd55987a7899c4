/** Keyspace hashes between members: the client, the handler and the wire format. */
import { createServer } from "node:http";
import { expect, test } from "vitest";
import { EnvironmentError } from "#lib/errors.ts";
import { getHashKv } from "#node/peer/hash-http.ts";
import type { KeyspaceHash } from "#node/peer/interfaces.ts";
import { CLUSTER_ID, servePeers } from "./support/handler.ts";
import { sendRequest } from "./support/request.ts";
import { listen } from "./support/serve.ts";

const OPTIONS = { tls: undefined, timeoutMs: 5_000 };

/** A GET request needs an explicit Content-Length, or the server would not expect a body. */
const contentLength = (body: Uint8Array): { readonly "Content-Length": string } => ({
  "Content-Length": String(body.length),
});

test.each<KeyspaceHash>([
  { type: "hash", revision: 4, hash: 3_868_739_120, compactRevision: -1 },
  { type: "hash", revision: 1, hash: 0, compactRevision: 0 },
  { type: "compacted" },
  { type: "futureRevision" },
])("getHashKv receives the peer's result %j", async (hash) => {
  const asked: number[] = [];
  const url = await servePeers({
    hashKv: (revision) => {
      asked.push(revision);
      return Promise.resolve(hash);
    },
  });
  expect(await getHashKv(url, 17, CLUSTER_ID, OPTIONS)).toEqual(hash);
  expect(asked).toEqual([17]);
});

test("/members/hashkv responds with the same bytes as etcd", async () => {
  const hash = { type: "hash", revision: 4, hash: 3_868_739_120, compactRevision: -1 } as const;
  const url = await servePeers({ hashKv: () => Promise.resolve(hash) });
  const body = new TextEncoder().encode('{"revision":4}');
  const answer = await sendRequest(
    { port: Number(new URL(url).port) },
    "GET",
    "/members/hashkv",
    contentLength(body),
    body,
  );
  expect(answer.body).toBe('{"header":{"revision":4},"hash":3868739120,"compact_revision":-1}');
  expect(answer.headers).toMatchObject({ "content-type": "application/json", "x-etcd-cluster-id": "c1a5" });
});

test("/members/hashkv rejects a member of another cluster with 412", async () => {
  const url = await servePeers();
  await expect(getHashKv(url, 0, 0xbadn, OPTIONS)).rejects.toThrow("status 412");
});

test.each(["", "x", "[]", '{"revision":"4"}', '{"revision":1.5}', "null"])(
  "/members/hashkv rejects the body %j with 400",
  async (body) => {
    const url = await servePeers();
    const bytes = new TextEncoder().encode(body);
    const answer = await sendRequest(
      { port: Number(new URL(url).port) },
      "GET",
      "/members/hashkv",
      contentLength(bytes),
      bytes,
    );
    expect([answer.status, answer.body]).toEqual([400, "error unmarshalling request\n"]);
  },
);

test("/members/hashkv answers 500 when the database cannot be read", async () => {
  const url = await servePeers({
    hashKv: () => Promise.reject(new EnvironmentError("disk_error", "broken")),
  });
  await expect(getHashKv(url, 0, CLUSTER_ID, OPTIONS)).rejects.toThrow("status 500");
});

test.each(["", "{", "[]", "1", '{"hash":"1"}', '{"header":{"revision":"4"}}'])(
  "getHashKv rejects the response %j",
  async (body) => {
    const server = createServer((_request, response) => void response.end(body));
    const url = `http://127.0.0.1:${await listen(server)}`;
    await expect(getHashKv(url, 0, CLUSTER_ID, OPTIONS)).rejects.toThrow("returned no hash");
  },
);
