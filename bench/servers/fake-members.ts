/** Peer ports that answer as etcd's members do, or misbehave. Each has an address of its own in 127.1.0.0/16. */
import { once } from "node:events";
import { createServer, type Server, type ServerResponse } from "node:http";
import { Readable } from "node:stream";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { renderMembers } from "#etcd-api/peers/member-json.ts";
import { computeClusterId, formatId, toNumericId } from "#etcd-api/proto/member-id.ts";
import type { KeepAliveClient } from "../keep-alive-client.ts";
import { computeMemberId, MEMBERS } from "../zone.ts";

const VERSION = JSON.stringify({ etcdserver: "3.6.0", etcdcluster: "3.6.0" });
const MEGABYTE = Buffer.alloc(1_000_000, " ");

export const MISBEHAVIOURS = {
  hang: (): void => undefined,
  trickle: (response: ServerResponse): void => {
    const timer = setInterval(() => response.write(" "), 200);
    response.on("close", () => clearInterval(timer));
  },
  redirect: (response: ServerResponse): void => void response.writeHead(307, { location: "/members" }).end(),
  flood: (response: ServerResponse): void =>
    void Readable.from(Array.from({ length: 100 }, () => MEGABYTE)).pipe(response),
};

export interface FakeCluster {
  readonly discoveryUrl: string;
  /** Every member gives this list. */
  members: readonly Member[];
  /** Replaces the answers of the members at these positions. */
  readonly misbehaviours: Map<number, (response: ServerResponse) => void>;
  /** The number of requests that its members have got. */
  requests: number;
}

export type PublishedCluster = FakeCluster & { readonly domain: string };

export class FakeMembers {
  readonly #port: number;
  readonly #servers: Server[] = [];
  #addressesUsed = 0;

  constructor(port: number) {
    this.#port = port;
  }

  async startCluster(discoveryUrl: string): Promise<FakeCluster> {
    const hosts = Array.from({ length: MEMBERS }, () => this.#takeAddress());
    const members = hosts.map((host, at): Member => {
      const peerUrl = `http://${host}:${this.#port}`;
      const id = toNumericId(computeMemberId(peerUrl, discoveryUrl));
      return {
        id,
        name: `infra${at}`,
        peerUrls: [peerUrl],
        clientUrls: [`http://${host}:4001`],
        isLearner: false,
      };
    });
    const clusterId = formatId(computeClusterId(members.map(({ id }) => id)));
    const cluster: FakeCluster = { discoveryUrl, members, misbehaviours: new Map(), requests: 0 };
    for (const [at, host] of hosts.entries()) {
      const server = createServer(({ url }, response) => {
        cluster.requests++;
        response.setHeader("X-Etcd-Cluster-Id", clusterId);
        const misbehave = cluster.misbehaviours.get(at);
        if (misbehave !== undefined) misbehave(response);
        else response.end(url === "/version" ? VERSION : renderMembers(cluster.members));
      });
      this.#servers.push(server);
      await once(server.listen(this.#port, host), "listening");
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
  }

  #takeAddress(): string {
    const n = this.#addressesUsed++;
    return `127.1.${Math.floor(n / 250)}.${1 + (n % 250)}`;
  }
}
