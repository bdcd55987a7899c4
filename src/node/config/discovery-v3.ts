/** What a node is told about finding its first peers by `--discovery-token`: part of `NodeConfig`. Pure. */
import { RefusedError } from "../../lib/errors.ts";
import type { NodeSettings } from "./node-flags.ts";

/** Source: etcd `server/embed/config.go@release-3.6`, `client/v3/config.go` (ConfigSpec). */
export interface DiscoveryV3Config {
  /** Any text: hashed into every id as it is. */
  readonly token: string;
  /** `http://HOST:PORT`, `https://HOST:PORT` or `HOST:PORT`; at least one. */
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  /** Of each Range and Put; a watch takes as long as it takes. */
  readonly requestTimeoutMs: number;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  /** Endpoints without a scheme are spoken to with TLS; https ones always are. */
  readonly useTls: boolean;
  readonly insecureSkipTlsVerify: boolean;
  /** Paths of PEM files; empty for none. */
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  /** Name that the service's certificate has to have, if not its endpoint's; empty for that. */
  readonly serverName: string;
  /** Both empty, or both not: one alone is not used, as in etcd. */
  readonly user: string;
  readonly password: string;
}

/** @returns undefined where no token was given. */
export function discoveryV3Config(settings: NodeSettings, serverName: string): DiscoveryV3Config | undefined {
  const { discoveryToken: token, discoveryEndpoints: endpoints } = settings;
  if (token === "") return undefined;
  const [certFile, keyFile, caFile] = [
    settings.discoveryCert,
    settings.discoveryKey,
    settings.discoveryCacert,
  ];
  const hasUser = settings.discoveryUser !== "" && settings.discoveryPassword !== "";
  return {
    token,
    endpoints,
    dialTimeoutMs: settings.discoveryDialTimeout,
    requestTimeoutMs: settings.discoveryRequestTimeout,
    keepaliveTimeMs: settings.discoveryKeepaliveTime,
    keepaliveTimeoutMs: settings.discoveryKeepaliveTimeout,
    useTls: !settings.discoveryInsecureTransport || [certFile, keyFile, caFile].some((file) => file !== ""),
    insecureSkipTlsVerify: settings.discoveryInsecureSkipTlsVerify,
    certFile,
    keyFile,
    caFile,
    serverName,
    user: hasUser ? settings.discoveryUser : "",
    password: hasUser ? settings.discoveryPassword : "",
  };
}

/** @throws RefusedError flags, in etcd's words. */
export function checkDiscoveryV3(settings: NodeSettings): void {
  const { discoveryToken: token, discoveryEndpoints: endpoints } = settings;
  const given = [
    token,
    ...endpoints,
    settings.discoveryCert,
    settings.discoveryKey,
    settings.discoveryCacert,
    settings.discoveryUser,
    settings.discoveryPassword,
  ].some((text) => text !== "");
  if (settings.discoveryProxy !== "" && given) {
    refuse(
      "both v2 discovery settings (discovery, discovery-proxy) and v3 discovery settings (discovery-token, " +
        "discovery-endpoints, discovery-cert, discovery-key, discovery-cacert, discovery-user, discovery-password) are set",
    );
  }
  if ((token !== "") !== endpoints.length > 0)
    refuse("both --discovery-token and --discovery-endpoints must be set");
  if (endpoints.some((endpoint) => endpoint.trim() === ""))
    refuse("--discovery-endpoints must not contain empty endpoints");
  if (token !== "" && settings.proxy !== "off")
    refuse(
      "--proxy has no part in --discovery-token; a proxy finds its members by --discovery or --initial-cluster",
    );
  if ((settings.discoveryCert === "") !== (settings.discoveryKey === ""))
    refuse("--discovery-cert and --discovery-key go together; one of them is not set");
}

function refuse(message: string): never {
  throw new RefusedError("flags", message);
}
