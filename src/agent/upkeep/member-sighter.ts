/** Looks at each member for a report. It sends no password, because an impostor may have a dead member's address. */

import { probeConnection } from "#wire/client/probe-connection.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import { REPORT_INTERVAL_MS } from "#wire/signed/judge-health.ts";
import type { MemberHealth, ReportedMember } from "#wire/signed/messages.ts";
import { type ClusterAccess, clusterAccess } from "../member/cluster-access.ts";
import type { JoinerOptions } from "../member/joiner-options.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import { hidesClientUrls } from "../rules/explain-failure.ts";
import { clockUntil } from "../support/clock-until.ts";
import type { Sighting } from "./health-watch.ts";

const TIMEOUT_MS = 2000;
/** A member that was well gets a second chance after this pause, so that one lost packet does not change DNS. */
const RECHECK_MS = 1000;
const NOT_SERVING: ReadonlySet<string> = new Set(["refused", "silent", "unresponsive", "unknownHost"]);

export class MemberSighter {
  readonly #options: JoinerOptions;
  readonly #clusterId: bigint;
  readonly #access: ClusterAccess;
  readonly #probe: PeerProbe;
  #unwell: ReadonlySet<string> = new Set();
  /** By member ID. They are read again for each regular report. */
  #certificates = { at: 0, known: new Map<string, MemberHealth["certificate"]>() };

  constructor(options: JoinerOptions, clusterId: bigint) {
    this.#options = options;
    this.#clusterId = clusterId;
    this.#access = clusterAccess(options.config, options.credentials);
    this.#probe = new PeerProbe(options.config, this.#access, [], options.signal);
  }

  async look(members: readonly ReportedMember[]): Promise<readonly Sighting[]> {
    const { signal } = this.#options;
    const { now, sleep } = clockUntil(signal);
    if (now() - this.#certificates.at >= REPORT_INTERVAL_MS)
      this.#certificates = { at: now(), known: new Map() };
    const seen = await Promise.all(
      members.map(async (member) => {
        const first = await this.#sight(member);
        if (isWell(first) || this.#unwell.has(member.id)) return first;
        return sleep(RECHECK_MS).then(() => this.#sight(member));
      }),
    );
    // The requests of a member that stops fail, which says nothing about the others.
    signal.throwIfAborted();
    this.#unwell = new Set(seen.filter((each) => !isWell(each)).map(({ id }) => id));
    return seen;
  }

  async #sight(member: ReportedMember): Promise<Sighting> {
    const { id, peerUrls, clientUrls } = member;
    const { known } = this.#certificates;
    const [views, metrics, certificate] = await Promise.all([
      this.#probe.views(peerUrls),
      this.#probe.metrics({ id: BigInt(`0x${id}`), clientUrls }),
      known.get(id) ?? this.#certificateOf(member),
    ]);
    const answers = views.some(({ clusterId }) => clusterId === this.#clusterId);
    const serves = answers && (metrics !== undefined || (await this.#acceptsClients(member)));
    // A member that returns may have a new certificate.
    known.set(id, serves ? certificate : undefined);
    const find = (pattern: RegExp): string | undefined => pattern.exec(metrics ?? "")?.[1];
    const leader = find(/^etcd_server_has_leader ([01])$/m);
    const dbBytes = Number(find(/^etcd_mvcc_db_total_size_in_bytes (\d\S*)$/m));
    return {
      id,
      answers,
      serves,
      hasLeader: leader === undefined ? undefined : leader === "1",
      version: find(/^etcd_server_version\{server_version="([\w.+-]{1,32})"\} 1$/m),
      dbBytes: Number.isSafeInteger(dbBytes) ? dbBytes : undefined,
      certificate,
    };
  }

  /** A member that offers no URL to other machines is judged by its peer URL alone. */
  async #acceptsClients(member: ReportedMember): Promise<boolean> {
    if (member.clientUrls.length === 0 || hidesClientUrls(member)) return true;
    const found = await Promise.all(
      member.clientUrls.map((url) => probeConnection(url, this.#access.tls, TIMEOUT_MS)),
    );
    return found.some(({ type }) => !NOT_SERVING.has(type));
  }

  async #certificateOf(member: ReportedMember): Promise<MemberHealth["certificate"]> {
    const read = async (urls: readonly string[], tls: ClientTls) => {
      const url = urls.find((each) => each.startsWith("https:"));
      const found = url === undefined ? undefined : await probeConnection(url, tls, TIMEOUT_MS);
      const { certificate } = (found?.type === "connected" && found.shown) || {};
      const [from, until] = [certificate?.validFromDate, certificate?.validToDate].map((it) =>
        Math.max(0, Number(it) || 0),
      );
      return from !== undefined && until ? [{ from, until }] : [];
    };
    const both = await Promise.all([
      read(member.peerUrls, this.#access.peerTls),
      read(hidesClientUrls(member) ? [] : member.clientUrls, this.#access.tls),
    ]);
    return both.flat().toSorted((a, b) => a.until - b.until)[0];
  }
}

const isWell = ({ serves, hasLeader }: Sighting): boolean => serves && hasLeader !== false;
