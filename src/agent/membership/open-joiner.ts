/** Bootstraps with an open token. Anyone with its URL can change such a token, so it never justifies a member change. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import {
  buildInitialCluster,
  formatMemberValue,
  type InitialCluster,
} from "#discovery-api/client/registration/initial-cluster.ts";
import {
  ClusterFullError,
  checkMemberName,
  type Registrant,
} from "#discovery-api/client/registration/rules.ts";
import {
  bootstrapWithToken,
  pause,
  type RegistrationMark,
} from "#discovery-api/client/registration/token-protocol.ts";
import { TokenClient } from "#discovery-api/client/token-client.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { openRegistrationMark, removeRegistrationMark } from "#etcd-core/data-dir/registration-mark.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { openClusterAccess, readEtcdctlCredentials } from "../member/cluster-access.ts";
import { hasProxyData, mayHaveVoted } from "../member/data/read-data.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import { createWaitLog } from "../rules/wait-log.ts";
import type { MemberStart } from "./join-cluster.ts";

const BACKOFF = { minMs: 1000, maxMs: 30_000 };

type Situation = { readonly reason: string } & (
  | { readonly type: "register"; readonly isRegistered: boolean }
  | { readonly type: "new" | "full"; readonly cluster: InitialCluster }
);

export interface BootstrapOptions {
  readonly config: NodeConfig;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

export class OpenJoiner {
  readonly #options: BootstrapOptions;
  readonly #self: Registrant;
  readonly #token: TokenClient;
  readonly #probe: PeerProbe;
  readonly #mark: RegistrationMark;
  /**
   * The registration mark lives in the member's folder: etcd does not remove it, and it must disappear together with
   * the data.
   */
  readonly #markDir: string;
  readonly #id: bigint;

  constructor(options: BootstrapOptions) {
    const { config, signal } = options;
    checkMemberName(config.name);
    this.#options = options;
    this.#self = { name: config.name, peerUrls: config.advertisePeerUrls };
    this.#token = new TokenClient(config, config.discoveryTls, signal);
    this.#probe = new PeerProbe(openClusterAccess(config, readEtcdctlCredentials({})), signal);
    this.#id = computeMemberId(config.advertisePeerUrls, this.#token.protocol.token);
    this.#markDir = getDataPaths(config).member;
    this.#mark = openRegistrationMark(this.#markDir, this.#token.protocol.token, this.#id);
  }

  async prepare(): Promise<MemberStart> {
    const { logger, signal } = this.#options;
    const wait = createWaitLog(logger, () => performance.now());
    for (let attempt = 1; ; attempt++) {
      const situation = await this.#readSituation().catch((error: unknown) => {
        if (!(error instanceof EnvironmentError)) throw error;
        wait(error.message);
        return undefined;
      });
      if (situation?.type === "full") removeRegistrationMark(this.#markDir);
      if (situation?.type === "register") return this.#register(situation.isRegistered);
      if (situation !== undefined) return situation;
      await pause(computeBackoffMs(attempt, BACKOFF), signal);
    }
  }

  /** Performs the dry run, and returns the decision and its reason. */
  async explain(): Promise<string> {
    const { type, reason } = await this.#readSituation();
    return `${type === "full" ? "do not join" : "bootstrap a new cluster"}: ${reason}`;
  }

  async #readSituation(): Promise<Situation> {
    try {
      return await this.#assessToken();
    } catch (error) {
      const { config } = this.#options;
      const cluster = buildInitialCluster([], this.#token.protocol.token);
      // A DNS token rejects the discovery protocols. The proxy reads its status instead, or fails with the same error.
      if (hasCode(error, "refused_by_service") && config.proxy !== "off")
        return { type: "full", cluster, reason: "--proxy is set, so this machine forwards requests" };
      if (!hasCode(error, "token_unknown") || !hasProxyData(config)) throw error;
      // A cluster outlives its token, and its proxies must too.
      const reason = "the token no longer exists, and this machine is a proxy of its cluster";
      return { type: "full", cluster, reason };
    }
  }

  async #assessToken(): Promise<Situation> {
    const { size, values } = await this.#token.read();
    const cluster = buildInitialCluster(values, this.#token.protocol.token);
    const readMemberLists = () => this.#probe.readMemberLists([...cluster.members.values()].flat());
    const isRegistered = values.includes(formatMemberValue(this.#self.name, this.#self.peerUrls));
    if (values.length < size) {
      const reason = `${values.length} of ${size} members have registered`;
      if (this.#options.config.proxy !== "off")
        throw new EnvironmentError("token_behind", `only ${reason}, and a proxy needs them all`);
      if ((await readMemberLists()).length === 0) return { type: "register", isRegistered, reason };
      // A member already runs, so either the token was completed just now or it has lost registrations.
      const problem = `only ${reason}, but one of them already runs; registering could found a second cluster`;
      throw new EnvironmentError("token_behind", problem);
    }
    // The mark alone does not prove that this member has never voted, because nothing removes it once etcd runs.
    if (!isRegistered || !this.#mark.exists() || mayHaveVoted(this.#options.config))
      return toFullResult(cluster);
    const clusterId = formatId(foundCluster(cluster.members, cluster.token).id);
    const isAwaited = (await readMemberLists())
      .filter((view) => view.clusterId === clusterId)
      .every(({ members }) => members.find(({ id }) => id === formatId(this.#id))?.clientUrls.length === 0);
    return isAwaited
      ? { type: "new", cluster, reason: "this machine has registered, and has not run yet" }
      : toFullResult(cluster);
  }

  async #register(isRegistered: boolean): Promise<MemberStart> {
    // It is safe to restore a missing mark: no founder runs before the token is complete, so a disk that was lost
    // before now held no votes.
    if (isRegistered) this.#mark.put();
    const { protocol } = this.#token;
    try {
      return {
        type: "new",
        cluster: await bootstrapWithToken(protocol, this.#self, { ...this.#options, mark: this.#mark }),
      };
    } catch (error) {
      if (!(error instanceof ClusterFullError)) throw error;
      removeRegistrationMark(this.#markDir);
      return toFullResult(buildInitialCluster(error.values, protocol.token));
    }
  }
}

function toFullResult(cluster: InitialCluster): Extract<MemberStart, { type: "full" }> {
  const count = cluster.members.size;
  const reason = `the cluster is full (${count} of ${count} members have registered), and this machine has no data; an open token replaces no member, but the join URL from \`quorate adopt --endpoints URL\` does (see \`quorate docs cluster/adopt\`)`;
  return { type: "full", cluster, reason };
}

/** A member with data starts after this long, even if the service has not answered. */
const READ_MS = 2000;

/**
 * Throws if the token is incomplete and does not list this member, because other machines would then found a second
 * cluster with it. It only checks at the member's first start with that token. Otherwise anybody with the URL could
 * block the member's restarts.
 * @throws RefusedError token_unused
 */
export async function checkTokenInUse(config: NodeConfig): Promise<void> {
  const { name, advertisePeerUrls: peerUrls, dataDir } = config;
  const count = await Promise.race([
    countIfAbsent(config).catch(() => undefined),
    sleep(READ_MS, undefined, { ref: false }),
  ]);
  if (count === undefined) return;
  throw new RefusedError(
    "token_unused",
    `${dataDir} has the data of a cluster that this token did not found: ${count} have registered, without ${formatMemberValue(name, peerUrls)}, ` +
      "so other machines could found a second cluster",
    { advice: "get a join URL for the running cluster with `quorate adopt --endpoints URL`" },
  );
}

async function countIfAbsent(config: NodeConfig): Promise<string | undefined> {
  const { name, advertisePeerUrls: peerUrls } = config;
  const client = new TokenClient(config, config.discoveryTls, AbortSignal.timeout(READ_MS));
  const { token } = client.protocol;
  const mark = openRegistrationMark(getDataPaths(config).member, token, computeMemberId(peerUrls, token));
  if (mark.exists()) return undefined;
  const { size, values } = await client.read();
  if (values.length < size && !values.includes(formatMemberValue(name, peerUrls)))
    return `${values.length} of ${size} members`;
  mark.put();
  return undefined;
}
