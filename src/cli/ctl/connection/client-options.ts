/** Turns the global flags into a client's options. Source: etcd `etcdctl/ctlv3/command/global.go`. */

import { loadAgent } from "#cli/support/load-agent.ts";
import type { GrpcClientOptions } from "#etcd-api/client/grpc-client.ts";
import { isExpectedError, toProblem, UsageError } from "#lib/errors.ts";
import { goQuote } from "#lib/go/quote.ts";
import { useNameServers } from "#lib/resolver.ts";
import { openTlsFiles, restrictToDomain, withAcceptedName } from "#net/pki/client-tls.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { CtlError, ExitCode, formatCtlError, rejectArguments } from "../exit.ts";
import type { CtlInvocation, GlobalValues } from "../global-flags.ts";
import { promptPassword, readCredentials } from "../input.ts";
import { chooseJoinUrl, hasEndpointFlags } from "./choose-join-url.ts";

const OMIT_DOMAIN =
  "with a join URL, leave out --discovery-srv, because the join URL is enough to find the members";

export type ClientOptions = GrpcClientOptions & { readonly tls: ClientTls };

/**
 * Builds the client's options. If the flags ask for it, this discovers the endpoints and prompts for the password.
 * @throws CtlError
 */
export async function resolveClientOptions(invocation: CtlInvocation): Promise<ClientOptions> {
  const { values, given } = invocation;
  const { authJwtToken, maxRequestBytes, maxRecvBytes } = values;
  for (const name of ["cert", "key", "cacert"] as const)
    if (given.has(name) && values[name] === "") rejectArguments(`empty string is passed to --${name} option`);
  if (authJwtToken !== "" && values.user !== "")
    rejectArguments("--auth-jwt-token and --user cannot be set at the same time, choose one");
  if (!/^[ -~]*$/.test(authJwtToken))
    rejectArguments("--auth-jwt-token must be printable ASCII", "remove any line break from the token");
  useNameServers(values.nameServer);
  return {
    ...(await findCluster(invocation).catch(throwAsCtlError)),
    keepalive: { intervalMs: values.keepaliveTime, timeoutMs: values.keepaliveTimeout },
    user: await resolveUser(values),
    token: authJwtToken || undefined,
    ...(maxRequestBytes > 0 && { sendBytesMax: maxRequestBytes }),
    ...(maxRecvBytes > 0 && { receiveBytesMax: maxRecvBytes }),
  };
}

async function findCluster(invocation: CtlInvocation): Promise<ClientOptions> {
  const { values, typed } = invocation;
  const joinUrl = await chooseJoinUrl(invocation);
  if (joinUrl === undefined) {
    const { cert, key, cacert } = values;
    const isSecure = !values.insecureTransport || [cert, key, cacert].some((file) => file !== "");
    const insecureDiscovery = allowsInsecureDiscovery(invocation);
    const resolved = { ...values, insecureDiscovery };
    const base = { isSecure, tls: openTls(resolved) };
    if (!(await isOpenToken(values.discovery)))
      return { ...base, endpoints: await resolveEndpoints(resolved, ALLOW_PLAIN) };
    const { openTokenCluster } = await import("./token-cluster.ts");
    return openTokenCluster(resolved, base, (urls) =>
      insecureDiscovery ? urls : keepSecureEndpoints(urls, values.discovery, ALLOW_PLAIN),
    );
  }
  // SRV records are not signed, so with a join URL they must not downgrade the connection to plain text.
  const selection = { ...values, insecureDiscovery: false };
  const source = typed.has("discovery-srv") ? { endpoints: [] } : { discoverySrv: "" };
  const selected = hasEndpointFlags(typed)
    ? await resolveEndpoints({ ...selection, ...source }, OMIT_DOMAIN)
    : undefined;
  const { openSignedCluster } = await loadAgent("ctlJoinUrl");
  return openSignedCluster(joinUrl, invocation, selected);
}

/** A join URL only gets here if it came from the environment and explicit endpoints took precedence, so it is ignored. */
async function isOpenToken(url: string): Promise<boolean> {
  return url !== "" && !(await import("#discovery-api/client/signed/join-url.ts")).isSigned(url);
}

function throwAsCtlError(error: unknown): never {
  if (!isExpectedError(error)) throw error;
  const { problem, advice } = toProblem(error);
  throw new CtlError(error instanceof UsageError ? ExitCode.badArguments : ExitCode.error, problem, advice);
}

/** @param plainHint The advice if discovery finds only endpoints without TLS, and may not use them. */
async function resolveEndpoints(values: GlobalValues, plainHint: string): Promise<readonly string[]> {
  const isDiscovered = values.discoverySrv !== "";
  const found = isDiscovered ? await (await import("./endpoint-discovery.ts")).discoverEndpoints(values) : [];
  if (found.length > 0 && !values.insecureDiscovery)
    return keepSecureEndpoints(found, values.discoverySrv, plainHint);
  const endpoints = (found.length > 0 ? found : values.endpoints).map((each) => each.trim()).filter(Boolean);
  if (endpoints.length > 0) return endpoints;
  throw new CtlError(
    ExitCode.badConnection,
    "etcdclient: no available endpoints",
    "set --endpoints=HOST:PORT",
  );
}

function openTls(values: GlobalValues): ClientTls {
  const { cert, key, cacert, discoverySrv } = values;
  if ((cert === "") !== (key === ""))
    rejectArguments(
      `KeyFile and CertFile must both be present[key: ${key}, cert: ${cert}]`,
      "--cert and --key must be set together",
    );
  try {
    const tls = openTlsFiles({ caFile: cacert, certFile: cert, keyFile: key }, values.insecureSkipTlsVerify);
    if (values.insecureDiscovery || discoverySrv === "") return tls;
    return cacert === "" ? restrictToDomain(discoverySrv, tls) : withAcceptedName(discoverySrv, tls);
  } catch (error) {
    return rejectArguments(formatCtlError(error));
  }
}

/**
 * Returns the credentials to log in with. Like etcd's client, it skips the login if there is no password, because a
 * certificate may identify the user.
 */
async function resolveUser({ user, password }: GlobalValues): Promise<GrpcClientOptions["user"]> {
  if (user === "") return undefined;
  const credentials =
    password === ""
      ? await readCredentials(user, () => promptPassword("Password: "))
      : { name: user, password };
  return credentials.password === "" ? undefined : credentials;
}

// Neither DNS answers nor an open token are signed. If discovered endpoints could always be plain text, whoever forges them
// could turn TLS off, and receive the command's data and password.
const ALLOW_PLAIN =
  "if the cluster uses TLS, the answer may be forged, so name the members with --endpoints; " +
  "if it does not, add --insecure-discovery=true";

/** Whether plain endpoints are accepted. Unlike in etcdctl, any TLS flag changes the default to false. */
function allowsInsecureDiscovery({ values, given }: CtlInvocation): boolean {
  if (given.has("insecure-discovery")) return values.insecureDiscovery;
  return !hasTlsFlags(values);
}

function hasTlsFlags({ cacert, cert, key, insecureTransport, insecureSkipTlsVerify }: GlobalValues): boolean {
  return [cacert, cert, key].some((file) => file !== "") || !insecureTransport || insecureSkipTlsVerify;
}

/**
 * Drops the endpoints without TLS, with etcdctl's message for each.
 * @param source The domain or the discovery URL that listed them.
 * @throws CtlError if none is left. etcdctl connects to 127.0.0.1 in that case, which may be another cluster.
 */
function keepSecureEndpoints(urls: readonly string[], source: string, hint: string): readonly string[] {
  const secure = urls.filter((url) => url.startsWith("https://"));
  for (const url of urls.filter((each) => !secure.includes(each)))
    process.stderr.write(`ignoring discovered insecure endpoint ${goQuote(url)}\n`);
  if (secure.length > 0) return secure;
  throw new CtlError(ExitCode.badConnection, `${source} lists no endpoint with TLS`, hint);
}
