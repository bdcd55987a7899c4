import { createServer, type RequestListener } from "node:http";
import { expect, test } from "vitest";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { CHANGE_REJECTIONS, CHECK_REJECTIONS } from "#etcd-core/cluster/rejection.ts";
import { getDowngradeEnabled, promoteMember } from "#node/peer/cluster-http.ts";
import { listen } from "./support/serve.ts";

const OPTIONS = { tls: undefined, timeoutMs: 10_000 };
const MEMBER =
  '{"id":10501334649042878790,"peerURLs":["http://a:2380"],"name":"m1","clientURLs":["http://a:2379"]}';

/** Starts a fake member with this request handler, and returns its URL. */
async function startPeer(listener: RequestListener): Promise<string> {
  return `http://127.0.0.1:${await listen(createServer(listener))}`;
}

const serveBody = (body: string, status = 200, headers: Record<string, string> = {}): Promise<string> =>
  startPeer((_request, response) => {
    response.writeHead(status, headers).end(body);
  });

test("getMembers returns the cluster ID and 64-bit member IDs without loss", async () => {
  const url = await serveBody(`[${MEMBER}]\n`, 200, { "X-Etcd-Cluster-Id": "be21e09352c3c38" });
  expect(await getMembers(url, OPTIONS)).toEqual({
    clusterId: 0xbe21e09352c3c38n,
    members: [
      {
        id: 10501334649042878790n,
        peerUrls: ["http://a:2380"],
        isLearner: false,
        name: "m1",
        clientUrls: ["http://a:2379"],
      },
    ],
  });
});

test.for([
  ["not JSON", "hello", "is not a list of members"],
  ["an object", MEMBER, "is not a list of members"],
  ["an empty list", "[]", "lists no members"],
  ["a member without an id", '[{"peerURLs":[]}]', "lists no members"],
] as const)("getMembers rejects a response that is %s", async ([, body, why]) => {
  const url = await serveBody(body, 200, { "X-Etcd-Cluster-Id": "1" });
  await expect(getMembers(url, OPTIONS)).rejects.toMatchObject({
    code: "peer_answer",
    message: expect.stringContaining(why) as string,
  });
});

test("getMembers rejects a response without X-Etcd-Cluster-Id", async () => {
  await expect(getMembers(await serveBody(`[${MEMBER}]`), OPTIONS)).rejects.toThrow(
    "has no X-Etcd-Cluster-Id",
  );
});

test("getVersion returns the versions as sent, and rejects malformed responses", async () => {
  const url = await serveBody('{"etcdserver":"3.4.23","etcdcluster":"not_decided"}');
  expect(await getVersion(url, OPTIONS)).toEqual({ server: "3.4.23", cluster: "not_decided", isNode: false });
  for (const body of ["", "null", "[]", '{"etcdserver":"3.4.23"}']) {
    await expect(getVersion(await serveBody(body), OPTIONS)).rejects.toThrow("is not a valid version");
  }
});

test("getDowngradeEnabled parses true and false, and takes the 404 of etcd 3.4 as false", async () => {
  expect(await getDowngradeEnabled(await serveBody("true"), OPTIONS)).toBe(true);
  expect(await getDowngradeEnabled(await serveBody("false"), OPTIONS)).toBe(false);
  expect(await getDowngradeEnabled(await serveBody("404 page not found\n", 404), OPTIONS)).toBe(false);
  await expect(getDowngradeEnabled(await serveBody("perhaps"), OPTIONS)).rejects.toThrow(
    "neither true nor false",
  );
});

test.for([
  [200, `[${MEMBER}]`, "promoted"],
  [404, CHANGE_REJECTIONS.idNotFound, "idNotFound"],
  [412, CHANGE_REJECTIONS.notLearner, "notLearner"],
  [412, CHECK_REJECTIONS.learnerNotReady, "learnerNotReady"],
  [412, "something else", "failed"],
  [500, '{"message":"Internal Server Error"}', "failed"],
  [200, "no JSON", "failed"],
] as const)("promoteMember maps the response %i %s to %s", async ([status, body, type]) => {
  const asked: string[] = [];
  const url = await startPeer((request, response) => {
    asked.push(`${request.method} ${request.url} by ${request.headers.authorization}`);
    response.writeHead(status).end(`${body}\n`);
  });
  expect((await promoteMember(url, 10501334649042878790n, "aToken.7", OPTIONS)).type).toBe(type);
  expect(asked).toEqual(["POST /members/promote/10501334649042878790 by aToken.7"]);
});

test("promoteMember reports a failure when the peer is unreachable", async () => {
  expect(await promoteMember("http://127.0.0.1:1", 5n, undefined, OPTIONS)).toMatchObject({ type: "failed" });
});

test("requests to peers do not follow redirects, and reject oversized responses", async () => {
  const url = await startPeer((request, response) => {
    if (request.url === "/version") response.writeHead(307, { Location: "/elsewhere" }).end();
    else if (request.url === "/members") response.end("x".repeat(5 * 1024 * 1024));
    else response.end('{"etcdserver":"3.5.16","etcdcluster":"3.5.0"}');
  });
  await expect(getVersion(url, OPTIONS)).rejects.toThrow("status 307");
  await expect(getMembers(url, OPTIONS)).rejects.toThrow("longer than 262144 bytes");
});

test.for([
  ["a member that is silent", () => startPeer(() => undefined), /no answer within 0.15 s/],
  [
    "a member that stops in the middle",
    () => startPeer((_request, response) => void response.writeHead(200).write("[")),
    /no answer within 0.15 s/,
  ],
  ["a port that is closed", () => Promise.resolve("http://127.0.0.1:1"), /ECONNREFUSED/],
  ["an invalid URL", () => Promise.resolve("127.0.0.1:2380"), /expected a peer URL such as http/],
  ["a member that hangs up", () => startPeer((request) => void request.socket.destroy()), /socket hang up/],
] as const)("getMembers fails with peer_unreachable for %s", async ([, url, why]) => {
  const timeoutMs = why.source.startsWith("no answer") ? 150 : 60_000;
  const asked = getMembers(await url(), { tls: undefined, timeoutMs });
  await expect(asked).rejects.toMatchObject({
    code: "peer_unreachable",
    message: expect.stringMatching(why) as string,
  });
});
