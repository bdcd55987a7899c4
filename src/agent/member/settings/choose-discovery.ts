/** Chooses among the places in which `quorate join` can find a join URL or a discovery URL. */
import { isSigned } from "#discovery-api/client/signed/join-url.ts";

/** An empty value means that the source is not set. */
export interface DiscoverySources {
  /** The `--join-url` and `--discovery` of `quorate join`. */
  readonly joinUrl: string;
  readonly discovery: string;
  readonly secretFile: string;
  /** QUORATE_JOIN_URL. */
  readonly variable: string;
  /** etcd's own `--discovery`, from its flag, variable or configuration file. */
  readonly etcd: string;
  /** Whether etcd's command line or configuration file asks for any kind of discovery. */
  readonly isEtcdExplicit: boolean;
}

export interface DiscoveryChoice {
  /**
   * The URL, not validated yet, and secret if it is a join URL. Undefined if it is in `--secret-file`, and empty if
   * there is none.
   */
  readonly text: string | undefined;
  /**
   * Also true for a damaged join URL. If that were treated as an open token, the service alone could decide to found a
   * cluster.
   */
  readonly hasJoinUrl: boolean;
  readonly source: "flag" | "file" | "variable" | "etcd";
}

export function chooseDiscovery({
  joinUrl,
  discovery,
  secretFile,
  variable,
  etcd,
  isEtcdExplicit,
}: DiscoverySources): DiscoveryChoice {
  if (joinUrl !== "") return { source: "flag", text: joinUrl, hasJoinUrl: true };
  if (discovery !== "") return { source: "flag", text: discovery, hasJoinUrl: isSigned(discovery) };
  if (secretFile !== "") return { source: "file", text: undefined, hasJoinUrl: true };
  // etcd's explicit discovery wins over the variable, which the shell may have exported for another cluster.
  if (variable !== "" && !isEtcdExplicit) return { source: "variable", text: variable, hasJoinUrl: true };
  return { source: "etcd", text: etcd, hasJoinUrl: isSigned(etcd) };
}
