/** Opens a client from flags. Source: etcd `etcdctl/ctlv3/command/global.go`, `client/pkg/srv/srv.go`. */

import { useNameServers } from "#lib/resolver.ts";
import { GrpcClient } from "#wire/client/grpc-client.ts";
import { grpcTarget } from "#wire/client/grpc-target.ts";
import { CallFailure, ExitCode, Failure, refuse } from "../exit.ts";
import type { GlobalValues } from "../global-flags.ts";
import { promptPasswordOnce } from "../input.ts";
import { type Credentials, readCredentials } from "./credentials.ts";
import { type ClientTlsFlags, openTls } from "./tls.ts";

/** A cluster's endpoints and credentials. */
export interface ClusterFlags extends ClientTlsFlags {
  readonly endpoints: readonly string[];
  readonly insecureTransport: boolean;
  /** `NAME` or `NAME:PASSWORD`. Empty means anonymous. */
  readonly user: string;
  readonly password: string;
  readonly authJwtToken: string;
  /** Called if only a name was given. */
  readonly getPassword: () => Promise<string>;
}

/** Resolves the global flags, including endpoint discovery. @throws Failure */
export async function clusterOf(values: GlobalValues, given: ReadonlySet<string>): Promise<ClusterFlags> {
  for (const name of ["cert", "key", "cacert"] as const)
    if (given.has(name) && values[name] === "") refuse(`empty string is passed to --${name} option`);
  if (values.authJwtToken !== "" && values.user !== "")
    refuse("--auth-jwt-token and --user cannot be set at the same time, choose one");
  if (!/^[ -~]*$/.test(values.authJwtToken))
    refuse("--auth-jwt-token must be printable ASCII", "remove any line break from the token");
  useNameServers(values.nameServer);
  const { discoverySrv, discovery, insecureDiscovery } = values;
  const serverName = insecureDiscovery ? "" : discoverySrv;
  const cluster = { ...values, serverName, getPassword: promptPasswordOnce("Password: ") };
  if (discoverySrv === "" && discovery === "") return cluster;
  const { discoverEndpoints } = await import("./endpoint-discovery.ts");
  const endpoints = await discoverEndpoints(values);
  return endpoints.length === 0 ? cluster : { ...cluster, endpoints };
}

/** Whether endpoints without a scheme use TLS. */
export function usesTls({ cert, key, cacert, insecureTransport }: ClusterFlags): boolean {
  return !insecureTransport || [cert, key, cacert].some((file) => file !== "");
}

/** @throws Failure, or CallFailure if authentication fails. */
export async function connect(cluster: ClusterFlags, values: GlobalValues): Promise<GrpcClient> {
  const endpoints = cluster.endpoints
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== "");
  if (endpoints.length === 0)
    throw new Failure(ExitCode.badConnection, "etcdclient: no available endpoints", {
      hint: "set --endpoints=HOST:PORT",
    });
  const isSecure = usesTls(cluster);
  const needsTls = endpoints.some((endpoint) => grpcTarget(endpoint, isSecure).secure);
  const client = new GrpcClient({
    endpoints,
    isSecure,
    tls: needsTls ? await openTls(cluster) : undefined,
    keepalive: { intervalMs: values.keepaliveTime, timeoutMs: values.keepaliveTimeout },
    user: await userOf(cluster),
    token: cluster.authJwtToken || undefined,
    ...(values.maxRequestBytes > 0 && { sendBytesMax: values.maxRequestBytes }),
    ...(values.maxRecvBytes > 0 && { receiveBytesMax: values.maxRecvBytes }),
  });
  try {
    await client.logIn({ timeoutMs: values.dialTimeout });
    return client;
  } catch (error) {
    client.close();
    throw new CallFailure({ exitCode: ExitCode.badConnection }, error);
  }
}

/** Like etcd's client, skips authentication without a password: a certificate may identify the user. */
async function userOf({ user, password, getPassword }: ClusterFlags): Promise<Credentials | undefined> {
  if (user === "") return undefined;
  const credentials = password === "" ? await readCredentials(user, getPassword) : { name: user, password };
  return credentials.password === "" ? undefined : credentials;
}
