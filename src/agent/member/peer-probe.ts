/** The requests that a joining machine sends to single members. None of them carries a password. */
import { once } from "node:events";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import type { Member } from "#etcd/members/member.ts";
import { messageOf } from "#lib/errors.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { getMembers, getVersion, type RemoteCluster } from "#node/peer/cluster-http.ts";
import { getHashKv } from "#node/peer/hash-http.ts";
import type { KeyspaceHash } from "#node/peer/ports.ts";
import { dial } from "#wire/client/dial.ts";
import { dialTarget } from "#wire/client/dial-target.ts";
import { type MemberRequestOptions, requestMember } from "#wire/client/http-client.ts";
import { probeConnection } from "#wire/client/probe-connection.ts";
import { isMetricsOf, type PeerTraffic, parsePeerTraffic } from "../rules/peer-traffic.ts";
import type { ClusterAccess } from "./cluster-access.ts";

const REQUEST_TIMEOUT_MS = 2000;
/** A hash reads the whole database. */
const HASH_TIMEOUT_MS = 120_000;
const DIAL_TIMEOUT_MS = 1000;
/** A port forwarder accepts connections for a dead member, but closes them within this time. */
const STAYS_OPEN_MS = 300;

export class PeerProbe {
  readonly #config: NodeConfig;
  readonly #access: ClusterAccess;
  readonly #options: MemberRequestOptions;
  readonly #ownUrls: readonly string[];

  /** @param ownUrls The peer URLs on which this process listens before it is a member. They prove nothing. */
  constructor(config: NodeConfig, access: ClusterAccess, ownUrls: readonly string[], signal: AbortSignal) {
    this.#config = config;
    this.#access = access;
    this.#options = { tls: access.peerTls.options, timeoutMs: REQUEST_TIMEOUT_MS, signal };
    this.#ownUrls = ownUrls;
  }

  /** @returns the peer's view of its cluster, or why the request failed. */
  members(url: string): Promise<RemoteCluster | string> {
    if (this.#ownUrls.includes(url)) return Promise.resolve(`${url} is this machine`);
    if (!this.#access.allowsPeer(url))
      return Promise.resolve(`${url} has no TLS, unlike this machine's peer URL`);
    return getMembers(url, this.#options).catch(messageOf);
  }

  /** The views of the peers that answer. */
  async views(urls: readonly string[]): Promise<readonly RemoteCluster[]> {
    return (await Promise.all(urls.map((url) => this.members(url)))).filter(
      (view) => typeof view !== "string",
    );
  }

  /** @returns also the lists of members with which it answers. */
  async reach(
    { peerUrls }: Member,
    clusterId: bigint,
  ): Promise<{ state: "answering" | "listening" | "gone"; views: readonly RemoteCluster[] }> {
    const all = await this.views(peerUrls);
    // Another cluster may have been given the address of a dead machine.
    const views = all.filter((view) => view.clusterId === clusterId);
    if (all.length > 0) return { state: views.length > 0 ? "answering" : "gone", views };
    const others = peerUrls.filter((url) => !this.#ownUrls.includes(url));
    const arePaused = others.map(async (url) => (await isListening(url)) && !(await this.#isStranger(url)));
    return { state: (await Promise.all(arePaused)).includes(true) ? "listening" : "gone", views };
  }

  /** @param revision 0 for the newest. @returns undefined if the member gives no hash, as early releases of etcd 3.4. */
  hash(
    { peerUrls: [url = ""] }: Member,
    clusterId: bigint,
    revision: number,
  ): Promise<KeyspaceHash | undefined> {
    const options = { ...this.#options, timeoutMs: HASH_TIMEOUT_MS };
    return getHashKv(url, revision, clusterId, options).catch(() => undefined);
  }

  /** A paused member sends nothing. A foreign certificate, a TLS alert or another protocol come from another program. */
  async #isStranger(url: string): Promise<boolean> {
    const found = await probeConnection(url, this.#access.peerTls, DIAL_TIMEOUT_MS);
    if (found.type !== "connected") return ["wantsCertificate", "noTls", "tls"].includes(found.type);
    return found.shown === undefined
      ? !/^x-etcd-cluster-id:/im.test(found.answer)
      : found.shown.refusal !== undefined;
  }

  async predatesLearners({ peerUrls: [url = ""] }: Member): Promise<boolean> {
    const version = await getVersion(url, this.#options).catch(() => undefined);
    return /^3\.[0-3]\./.test(version?.server ?? "");
  }

  /** By member ID. A member that serves no metrics is absent. */
  async traffic(members: readonly Member[]): Promise<ReadonlyMap<bigint, PeerTraffic>> {
    const all = await Promise.all(
      members.map(async (member) => [member.id, await this.#trafficOf(member)] as const),
    );
    return new Map(all.flatMap(([id, traffic]) => (traffic === undefined ? [] : [[id, traffic]])));
  }

  async #trafficOf(member: Member): Promise<PeerTraffic | undefined> {
    return parsePeerTraffic((await this.metrics(member)) ?? "", member.id);
  }

  /** @returns the member's `/metrics`, if one of its addresses serves them. */
  async metrics(member: Pick<Member, "id" | "clientUrls">): Promise<string | undefined> {
    const options = { ...this.#options, tls: this.#access.tls.options };
    const pages = this.#metricsUrls(member).map((url) =>
      requestMember(url, { method: "GET", path: "/metrics" }, options).then(
        ({ body }) => (isMetricsOf(body, member.id) ? body : undefined),
        () => undefined,
      ),
    );
    return (await Promise.all(pages)).find((page) => page !== undefined);
  }

  /** `--listen-client-http-urls` moves the metrics to ports that are not advertised. All machines have the same flags. */
  #metricsUrls({ clientUrls }: Pick<Member, "clientUrls">): readonly string[] {
    const { listenClientHttpUrls, listenMetricsUrls } = this.#config;
    const ports = listenClientHttpUrls.length === 0 ? [] : [...listenClientHttpUrls, ...listenMetricsUrls];
    const hosts = clientUrls.flatMap((url) => dialTarget(url)?.host ?? []);
    return [
      ...clientUrls,
      ...hosts.flatMap((host) => ports.map(({ scheme, port }) => `${scheme}://${joinHostPort(host, port)}`)),
    ];
  }
}

/** The kernel accepts connections for a process that is paused or still replays its log. */
async function isListening(url: string): Promise<boolean> {
  const target = dialTarget(url);
  if (target === undefined) return false;
  const socket = await dial({ ...target, secure: false }, { dialTimeoutMs: DIAL_TIMEOUT_MS }).catch(
    () => undefined,
  );
  if (socket === undefined) return false;
  const signal = AbortSignal.timeout(STAYS_OPEN_MS);
  await once(socket.resume(), "close", { signal }).catch(() => undefined);
  socket.destroy();
  return signal.aborted;
}
