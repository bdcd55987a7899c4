/** Peer and client ports that answer as etcd's members do, or misbehave. Each member has an address of its own in 127.1.0.0/16. */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { createServer as createHttp2Server, type Http2Server, type Http2ServerResponse } from "node:http2";
import { Readable, type Writable } from "node:stream";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { renderMembers } from "#etcd-api/peers/member-json.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { StatusResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { computeClusterId, formatId, toNumericId } from "#etcd-api/proto/member-id.ts";
import type { KeepAliveClient } from "../keep-alive-client.ts";
import { findFreePort } from "../processes.ts";
import { computeMemberId, MEMBERS } from "../zone.ts";

const VERSION = JSON.stringify({ etcdserver: "3.6.0", etcdcluster: "3.6.0" });
const MEGABYTE = Buffer.alloc(1_000_000, " ");

type Response = Writable & { writeHead(status: number, headers: Record<string, string>): Writable };

export const MISBEHAVIOURS = {
  hang: (): void => undefined,
  trickle: (response: Response): void => {
    const timer = setInterval(() => response.write(" "), 200);
    response.on("close", () => clearInterval(timer));
  },
  redirect: (response: Response): void => void response.writeHead(307, { location: "/members" }).end(),
  flood: (response: Response): void =>
    void Readable.from(Array.from({ length: 100 }, () => MEGABYTE)).pipe(response),
};

export interface FakeCluster {
  readonly discoveryUrl: string;
  /** Every member gives this list. */
  members: readonly Member[];
  /** Replaces the answers of the members at these positions, on both ports. */
  readonly misbehaviours: Map<number, (response: Response) => void>;
  /** The number of requests that its members have got. */
  requests: number;
  /** How many of those were calls of Status. */
  statusCalls: number;
  /** Moves all members to the other of two client ports. */
  moveClientPorts(): Promise<void>;
}

export type PublishedCluster = FakeCluster & { readonly domain: string };

export class FakeMembers {
  readonly peerPort: number;
  readonly #clientPorts: readonly number[];
  readonly #servers: Server[] = [];
  readonly #clientServers = new Map<string, Http2Server>();
  #addressesUsed = 0;

  private constructor(peerPort: number, clientPorts: readonly number[]) {
    this.peerPort = peerPort;
    this.#clientPorts = clientPorts;
  }

  static async open(): Promise<FakeMembers> {
    return new FakeMembers(await findFreePort(), [await findFreePort(), await findFreePort()]);
  }

  async startCluster(discoveryUrl: string): Promise<FakeCluster> {
    const hosts = Array.from({ length: MEMBERS }, () => this.#takeAddress());
    const members = hosts.map((host, at): Member => {
      const peerUrl = `http://${host}:${this.peerPort}`;
      const id = toNumericId(computeMemberId(peerUrl, discoveryUrl));
      return {
        id,
        name: `infra${at}`,
        peerUrls: [peerUrl],
        clientUrls: [],
        isLearner: false,
      };
    });
    const clusterId = computeClusterId(members.map(({ id }) => id));
    const status = encodeStatus(clusterId, members[0]?.id ?? 0n);
    let moves = 0;
    const moveClientPorts = async (): Promise<void> => {
      const port = this.#clientPorts[moves++ % 2];
      for (const [at, host] of hosts.entries()) {
        const server = createHttp2Server((_request, response) => {
          cluster.requests++;
          cluster.statusCalls++;
          const misbehave = cluster.misbehaviours.get(at);
          if (misbehave === undefined) sendMessage(response, status);
          else misbehave(response);
        });
        this.#clientServers.get(host)?.close();
        this.#clientServers.set(host, server);
        await once(server.listen(port, host), "listening");
      }
      cluster.members = members.map((it, at) => ({ ...it, clientUrls: [`http://${hosts[at]}:${port}`] }));
    };
    const cluster: FakeCluster = {
      discoveryUrl,
      members,
      misbehaviours: new Map(),
      requests: 0,
      statusCalls: 0,
      moveClientPorts,
    };
    await moveClientPorts();
    for (const [at, host] of hosts.entries()) {
      const server = createServer(({ url }, response) => {
        cluster.requests++;
        response.setHeader("X-Etcd-Cluster-Id", formatId(clusterId));
        const misbehave = cluster.misbehaviours.get(at);
        if (misbehave !== undefined) misbehave(response);
        else response.end(url === "/version" ? VERSION : renderMembers(cluster.members));
      });
      this.#servers.push(server);
      await once(server.listen(this.peerPort, host), "listening");
    }
    return cluster;
  }

  /** Creates a token, starts its cluster, and registers the members. */
  async boot(client: KeepAliveClient, serviceUrl: string): Promise<PublishedCluster> {
    const url = await client.createToken(serviceUrl);
    const cluster = await this.startCluster(url);
    for (const [at, { peerUrls }] of cluster.members.entries())
      await client.registerAt(url, at, peerUrls.join());
    const { domain = "" } = JSON.parse((await client.send("GET", `${url}?status`)).text) as TokenStatus;
    return Object.assign(cluster, { domain });
  }

  close(): void {
    for (const server of this.#servers) server.close().closeAllConnections();
    for (const server of this.#clientServers.values()) server.close();
  }

  #takeAddress(): string {
    const n = this.#addressesUsed++;
    return `127.1.${Math.floor(n / 250)}.${1 + (n % 250)}`;
  }
}

function encodeStatus(clusterId: bigint, leader: bigint): Uint8Array {
  const header = { clusterId, revision: 1n };
  return encodeMessage(StatusResponseSchema, {
    header,
    leader,
    version: "3.6.0",
    dbSize: 20_480n,
    raftIndex: 8n,
  });
}

/** @param message Shorter than 256 bytes. */
function sendMessage(response: Http2ServerResponse, message: Uint8Array): void {
  response.writeHead(200, { "content-type": "application/grpc" }).addTrailers({ "grpc-status": "0" });
  response.end(Buffer.from([0, 0, 0, 0, message.length, ...message]));
}
