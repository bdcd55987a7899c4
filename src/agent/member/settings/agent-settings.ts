/** An agent's settings. They are plain data, so that they can be sent to a child process as JSON. */

import type { JoinPolicy } from "#agent/machine.ts";
import type { Retention } from "#backup/retention-flag.ts";
import type { MemberCredentials } from "#etcd-api/client/member-credentials.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";

/** These settings include the secret and a password, so they must stay out of logs and command lines. */
export interface AgentSettings {
  readonly member: MemberSettings;
  /** For the member API. */
  readonly credentials: MemberCredentials;
  readonly policy: JoinPolicy;
  readonly allowsLessProtection: boolean;
  /** Undefined if `--agent-port` was not given. */
  readonly agentPort: number | undefined;
  /** `--tls-san` */
  readonly extraHosts: readonly string[];
  /** `--revoked`, in lower-case hex without leading zeros. */
  readonly revoked: readonly string[];
  /** See `MachineStatus.settings`. */
  readonly shared: Readonly<Record<string, string>>;
  readonly backup: BackupSettings;
  readonly token: AgentTokenSettings;
  /** Each process has to apply these with `useNameServers`. */
  readonly nameServers: NodeConfig["nameServers"];
}

const MEMBER_FIELDS = [
  "name",
  "dataDir",
  "walDir",
  "forceNewCluster",
  "listenPeerUrls",
  "listenClientUrls",
  "listenClientHttpUrls",
  "listenMetricsUrls",
  "advertisePeerUrls",
  "advertiseClientUrls",
  "clientTls",
  "peerTls",
  "selfSignedCertValidityYears",
  "cipherSuites",
  "tlsMinVersion",
  "tlsMaxVersion",
] as const;

/** The settings of the wrapped command that the agent needs. */
export interface MemberSettings extends Pick<NodeConfig, (typeof MEMBER_FIELDS)[number]> {
  /** The database size at which writes are rejected. Without a quota it is huge but finite, because JSON has no infinity. */
  readonly quotaBytes: number;
  /** Whether the agent has issued the peer and the client certificates from the secret. */
  readonly derivedTls: { readonly peer: boolean; readonly client: boolean };
}

export interface BackupSettings {
  /** A directory, `s3://BUCKET/PREFIX` or `rclone:REMOTE:PATH`. Empty without backups. */
  readonly to: string;
  /** Set if `to` only looks like a destination. Every backup then fails with this text. */
  readonly mistake?: string | undefined;
  readonly intervalMs: number;
  /** 0 without continuous backup. */
  readonly pieceIntervalMs: number;
  readonly keep: Retention;
}

export interface AgentTokenSettings {
  /** Not validated yet. Undefined if the join URL is in `secretFile`. */
  readonly joinUrl: string | undefined;
  /** Not validated yet. Set while the secret is being replaced. */
  readonly previousJoinUrl?: string | undefined;
  /** The token, once `pinToken` has run. Empty if the join URL is damaged and the machine remembers no token. */
  readonly name?: string | undefined;
  /** The token of `previousJoinUrl`, once `pinToken` has run. */
  readonly previousName?: string | undefined;
  /** Empty if it is not set. */
  readonly secretFile: string;
  readonly tls: NodeConfig["discoveryTls"];
  /** `--discovery-proxy`, or empty. */
  readonly proxy: string;
}

export function toMemberSettings(config: NodeConfig): MemberSettings {
  const fields = Object.fromEntries(MEMBER_FIELDS.map((field) => [field, config[field]]));
  const quotaBytes = Math.min(config.v3.quotaBytes, Number.MAX_SAFE_INTEGER);
  return {
    ...(fields as Pick<NodeConfig, (typeof MEMBER_FIELDS)[number]>),
    quotaBytes,
    derivedTls: { peer: false, client: false },
  };
}
