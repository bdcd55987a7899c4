/** Collects the members' versions and lags for the status page. It sends requests only while a page is rendered. */

import type { Member } from "#etcd/members/member.ts";
import { VERSION } from "#lib/version.ts";
import { formatId } from "#wire/proto/member-id.ts";
import type { V2Node } from "../api/v2/v2-node.ts";
import type { PeerReport } from "../peer/interfaces.ts";

/** Any client may load the status page, so each peer is asked at most this often. */
const FRESH_MS = 1000;

type Reports = ReadonlyMap<bigint, PeerReport>;
type Source = Pick<V2Node, "memberId" | "members" | "serverVersion" | "isConnected" | "raftStatus">;

export class MemberReports {
  readonly #node: Source;
  readonly #fetchReport: (peerUrl: string) => Promise<PeerReport>;
  #peers: Promise<Reports> = Promise.resolve(new Map());
  #staleAt = 0;

  /** @param fetchReport Must settle within a time limit. */
  constructor(node: Source, fetchReport: (peerUrl: string) => Promise<PeerReport>) {
    this.#node = node;
    this.#fetchReport = fetchReport;
  }

  getOwnReport(): PeerReport {
    const { commit, progress } = this.#node.raftStatus();
    // A new leader knows nothing about a member's log until that member responds.
    const known = [...progress].filter(([, { match }]) => match > 0);
    const lags = Object.fromEntries(
      known.map(([id, { match }]) => [formatId(id), Math.max(0, commit - match)]),
    );
    return { etcd: this.#node.serverVersion, quorate: VERSION, lags };
  }

  /** Returns the reports by member ID, without the members that did not respond. Never rejects. */
  async collect(): Promise<Reports> {
    if (performance.now() >= this.#staleAt) {
      this.#staleAt = Number.POSITIVE_INFINITY;
      this.#peers = this.#fetchPeerReports();
    }
    return new Map(await this.#peers).set(this.#node.memberId, this.getOwnReport());
  }

  async #fetchPeerReports(): Promise<Reports> {
    const node = this.#node;
    const reports = new Map<bigint, PeerReport>();
    const fetchReport = async ({ id, peerUrls }: Member): Promise<void> => {
      const report = await Promise.any(peerUrls.map(this.#fetchReport)).catch(() => undefined);
      if (report !== undefined) reports.set(id, report);
    };
    await Promise.all(
      node.members.filter(({ id }) => id !== node.memberId && node.isConnected(id)).map(fetchReport),
    );
    this.#staleAt = performance.now() + FRESH_MS;
    return reports;
  }
}
