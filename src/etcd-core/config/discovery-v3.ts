/** The part of `NodeConfig` for bootstrapping with `--discovery-token`. Pure. */
import type { DiscoveryV3Config } from "#discovery-api/client/v3/config.ts";
import type { NodeSettings } from "./node-flags.ts";

/** Collects the settings of v3 discovery. Returns undefined if no token is set. */
export function buildDiscoveryV3Config(
  settings: NodeSettings,
  serverName: string,
): DiscoveryV3Config | undefined {
  const { discoveryToken: token, discoveryEndpoints: endpoints } = settings;
  if (token === "") return undefined;
  const certFile = settings.discoveryCert;
  const keyFile = settings.discoveryKey;
  const caFile = settings.discoveryCacert;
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
