import { createServer } from "node:http";
import { expect, test } from "vitest";
import type { Member } from "#etcd-api/peers/member.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { PeerHandlerOptions, PromoteResult } from "#node/peer/interfaces.ts";
import { createPeerHandler } from "#node/peer/peer-handler.ts";
import { NO_LEASES } from "./support/leases.ts";
import { sendRequest } from "./support/request.ts";
import { listen } from "./support/serve.ts";

const M1: Member = {
  id: 10501334649042878790n,
  peerUrls: ["http://a:2380"],
  isLearner: false,
  name: "m1",
  clientUrls: ["http://a:2379"],
};
const M2: Member = { id: 7n, peerUrls: ["http://b:2380"], isLearner: true, name: "", clientUrls: [] };
const LIST =
  '[{"id":7,"peerURLs":["http://b:2380"],"isLearner":true},' +
  '{"id":10501334649042878790,"peerURLs":["http://a:2380"],"name":"m1","clientURLs":["http://a:2379"]}]\n';

async function startHandler(options: Partial<PeerHandlerOptions> = {}): Promise<{ readonly port: number }> {
  const server = createServer(
    createPeerHandler({
      transport: { handle: () => false },
      clusterId: 0xc1a5n,
      members: () => [M1, M2],
      clusterVersion: () => "3.5.0",
      promote: () => Promise.resolve({ type: "promoted", members: [M1] }),
      isDowngrading: () => false,
      leases: NO_LEASES,
      hashKv: () => Promise.resolve({ type: "futureRevision" }),
      logger: silentLogger,
      ...options,
    }),
  );
  return { port: await listen(server) };
}

test("GET /members on the peer port lists the members by ID, with the cluster ID", async () => {
  const answer = await sendRequest(await startHandler(), "GET", "/members");
  expect([answer.status, answer.body]).toEqual([200, LIST]);
  expect(answer.headers).toMatchObject({ "content-type": "application/json", "x-etcd-cluster-id": "c1a5" });
});

test("GET /version on the peer port works before and after the cluster version is decided", async () => {
  expect((await sendRequest(await startHandler(), "GET", "/version")).body).toBe(
    '{"etcdserver":"3.5.16","etcdcluster":"3.5.0"}',
  );
  const young = await startHandler({ clusterVersion: () => undefined });
  expect((await sendRequest(young, "GET", "/version")).body).toBe(
    '{"etcdserver":"3.5.16","etcdcluster":"not_decided"}',
  );
});

test.for([
  ["GET", "/downgrade/enabled", 200, "false"],
  ["POST", "/leases", 404, "lease not found\n"],
  ["POST", "/leases/internal", 404, "lease not found\n"],
  ["GET", "/members/hashkv", 400, "error unmarshalling request\n"],
  ["GET", "/members/", 404, "404 page not found\n"],
  ["GET", "/", 404, "404 page not found\n"],
  ["GET", "/v2/keys", 404, "404 page not found\n"],
  ["POST", "/members", 405, "Method Not Allowed\n"],
  ["HEAD", "/version", 405, ""],
  ["PUT", "/downgrade/enabled", 405, "Method Not Allowed\n"],
  ["GET", "/leases", 405, "Method Not Allowed\n"],
  ["GET", "/members/promote/7", 405, "Method Not Allowed\n"],
  ["POST", "/members/promote/", 404, "member  not found in cluster\n"],
  ["POST", "/members/promote/7x", 404, "member 7x not found in cluster\n"],
  [
    "POST",
    "/members/promote/18446744073709551616",
    404,
    "member 18446744073709551616 not found in cluster\n",
  ],
] as const)("the peer port answers %s %s with %i %s", async ([method, path, status, body]) => {
  const answer = await sendRequest(await startHandler(), method, path);
  expect([answer.status, answer.body]).toEqual([status, body]);
});

test.for([
  ["promoted", { type: "promoted", members: [M2, M1] }, 200, LIST],
  ["idNotFound", { type: "idNotFound" }, 404, "membership: ID not found\n"],
  ["notLearner", { type: "notLearner" }, 412, "membership: can only promote a learner member\n"],
  [
    "learnerNotReady",
    { type: "learnerNotReady" },
    412,
    "etcdserver: can only promote a learner member which is in sync with leader\n",
  ],
  ["failed", { type: "failed", message: "not leader" }, 500, '{"message":"Internal Server Error"}'],
] as const satisfies readonly (readonly [string, PromoteResult, number, string])[])(
  "/members/promote maps the result %s to etcd's status and body",
  async ([, result, status, body]) => {
    const asked: bigint[] = [];
    const service = await startHandler({
      promote: (id) => {
        asked.push(id);
        return Promise.resolve(result);
      },
    });
    const answer = await sendRequest(service, "POST", "/members/promote/18446744073709551615");
    expect([answer.status, answer.body]).toEqual([status, body]);
    expect(asked).toEqual([2n ** 64n - 1n]);
  },
);

test("the peer handler leaves Raft requests to the transport", async () => {
  const service = await startHandler({
    transport: {
      handle: (request, response) => {
        if (request.url !== "/raft") return false;
        response.writeHead(204).end();
        return true;
      },
    },
  });
  expect((await sendRequest(service, "POST", "/raft")).status).toBe(204);
});
