/** Peer ports on loopback that answer as etcd's members do, and a token whose founders they are. */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { renderMembers } from "#etcd-api/peers/member-json.ts";
import { computeClusterId, formatId } from "#etcd-api/proto/member-id.ts";

/** With this flag, a test's service looks at loopback and nowhere else. */
export const FOLLOW_LOOPBACK = "--follow=127.0.0.0/8";

export interface FakePeer {
  readonly member: Member;
  /** The paths that it was asked for. */
  readonly requests: string[];
  /** Replaces its ordinary answer. */
  respond?: RequestListener | undefined;
}

export interface FakeCluster {
  readonly peers: readonly FakePeer[];
  /** Change these two to change every peer's answer. */
  clusterId: bigint;
  members: readonly Member[];
}

/** Member `n`, from 1, is named `m<n>`, and advertises the client port 1000 + n. The service asks there, so it is a port that no program uses. */
export async function startFakeCluster(size: number): Promise<FakeCluster> {
  const peers: FakePeer[] = [];
  const cluster: FakeCluster = { peers, clusterId: 0n, members: [] };
  for (let n = 1; n <= size; n++) {
    const server = createServer((request, response) => {
      peer.requests.push(request.url ?? "");
      if (peer.respond !== undefined) return peer.respond(request, response);
      response.setHeader("X-Etcd-Cluster-Id", formatId(cluster.clusterId));
      const version = JSON.stringify({ etcdserver: "3.5.21", etcdcluster: "3.5.0" });
      return void response.end(request.url === "/version" ? version : renderMembers(cluster.members));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    const { port } = server.address() as AddressInfo;
    const peerUrls = [`http://127.0.0.1:${port}`];
    const clientUrls = [`http://127.0.0.1:${1000 + n}`];
    const peer: FakePeer = {
      member: { id: BigInt(port), name: `m${n}`, peerUrls, clientUrls, isLearner: false },
      requests: [],
    };
    peers.push(peer);
  }
  cluster.members = peers.map(({ member }) => member);
  cluster.clusterId = computeClusterId(cluster.members.map(({ id }) => id));
  return cluster;
}

/** Creates a token, and registers the cluster's members with it. @returns the discovery URL. */
export async function foundCluster(
  service: string,
  { members }: FakeCluster,
  { query = "", headers = {} }: { query?: string; headers?: Record<string, string> } = {},
): Promise<string> {
  const url = await (await fetch(`${service}/new?size=${members.length}&${query}`)).text();
  for (const { id, name, peerUrls } of members) {
    const body = new URLSearchParams({ value: `${name}=${peerUrls[0]}` });
    await (await fetch(`${url}/${formatId(id)}`, { method: "PUT", body, headers })).text();
  }
  return url;
}

export async function readStatus(url: string): Promise<TokenStatus> {
  return (await (await fetch(`${url}?status`)).json()) as TokenStatus;
}
