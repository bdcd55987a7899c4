/** The service, the network and the disk, as `Standby` uses them. Pure. */
import type { Member } from "#etcd/members/member.ts";
import type { Descriptor, Envelope, Message, Offer, RecoverySource, Report } from "#wire/signed/messages.ts";
import type { JoinClock, JoinLogger } from "../support/wait-log.ts";

export type KeptReport = Report & { readonly envelope: Envelope };

/** Both are lower-case hex. */
export interface StoredIdentity {
  readonly clusterId: string;
  readonly memberId: string;
}

/** Selects the backups that belong to the token's history. */
export type ClusterFilter = (clusterId: string) => boolean;

/** Every method may throw EnvironmentError or RefusedError. */
export interface RecoveryDisk {
  /** Undefined without a readable log. */
  member(): StoredIdentity | undefined;
  /** The report in the member's folder. */
  report(): KeptReport | undefined;
  keep(report: KeptReport): void;
  /** The position of the member's database, which may be in use. Undefined if it has applied nothing. */
  position(): RecoverySource | undefined;
  /**
   * The newest intact backup, among those after `revision`, which is -1 on a machine without data.
   * @throws RefusedError if that machine's location has none, because the location may be wrong.
   */
  findBackup(revision: number, isOurs: ClusterFilter): Promise<RecoverySource | undefined>;
  /**
   * Builds a cluster of one member with new IDs beside the member's data, from data that has at least `revision`.
   * @param bump Maps the revision of that data to the first one of the new cluster.
   * @returns also the ID of the cluster that the data came from.
   */
  stage(
    revision: number,
    isOurs: ClusterFilter,
    bump: (latest: number) => number,
  ): Promise<{
    readonly cluster: Pick<Report, "clusterId" | "members">;
    readonly revision: number;
    readonly sourceId: string;
  }>;
  /** Signs the first report of the staged cluster, and stores it durably. */
  propose(report: Omit<Report, "token">): void;
  /** @returns with `isAccepted` once `install` has begun. */
  proposal(): { readonly report: KeptReport; readonly isAccepted: boolean } | undefined;
  /** Moves the member's data aside, and puts the staged data in its place. It can be repeated after a crash. */
  install(): void;
  /** Removes any staged data. */
  discard(): void;
  moveAside(reason: string): void;
}

export interface StandbyPorts {
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** 16 random hex digits, which are new for each process. */
  readonly nonce: string;
  /** `SignedToken`, with its errors. */
  readonly token: {
    readonly retryAfterMs?: number;
    read(): Promise<{
      readonly descriptor: Descriptor | undefined;
      readonly report: KeptReport | undefined;
      readonly recovery?: readonly Message[];
    }>;
    post(message: Omit<Offer, "token"> | Envelope): Promise<unknown>;
  };
  /** `PeerProbe`: the views of the peers that answer. */
  readonly probe: {
    views(urls: readonly string[]): Promise<
      readonly {
        readonly clusterId: bigint;
        readonly members: readonly Pick<Member, "id" | "peerUrls" | "isLearner">[];
      }[]
    >;
  };
  readonly disk: RecoveryDisk;
  /** `date` is this machine's time of day, in milliseconds since 1970. */
  readonly clock: JoinClock & { readonly date: () => number };
  readonly logger: JoinLogger;
}
