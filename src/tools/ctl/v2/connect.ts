/** Creates a client from flags. Source: etcd `etcdctl/ctlv2/command/util.go@v3.4.23`, `client/client.go` (Sync). */

import type { Environment } from "#lib/flags/parse.ts";
import { HttpClient } from "#wire/client/http-client.ts";
import { ConnectionPool } from "#wire/client/http-request.ts";
import { proxyFor } from "#wire/client/proxy-for.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import { readCredentials } from "../credentials.ts";
import { CallFailure, ExitCode, Failure } from "../exit.ts";
import { promptPassword } from "../input.ts";
import { srvEndpoints } from "../srv-endpoints.ts";
import { openTls } from "../tls.ts";
import { type RequestLimits, V2Client } from "./client.ts";
import { BAD_CONNECTION, isConnectionError, RequestError, SERVER_ERROR } from "./failures.ts";
import type { GlobalValues } from "./global-values.ts";
import { listMembers } from "./members.ts";

const DEFAULT_ENDPOINTS = ["http://127.0.0.1:2379", "http://127.0.0.1:4001"];

type DebugLog = (line: string) => void;

/** Does not connect yet. The caller closes the pool. @throws Failure */
export async function createClient(
  values: GlobalValues,
  environment: Environment,
  debug: DebugLog,
): Promise<{ readonly client: V2Client; readonly pool: ConnectionPool }> {
  const endpoints = await endpointsOf(values);
  const { certFile, keyFile, caFile } = values;
  const hasTls = endpoints.some((url) => url.startsWith("https:")) || `${certFile}${keyFile}${caFile}` !== "";
  const tls = hasTls ? await tlsOf(values) : undefined;
  const pool = new ConnectionPool();
  const http = new HttpClient({
    tls: tls?.options,
    dialTimeoutMs: values.totalTimeout,
    pool,
    proxyFor: ({ host, port, secure }) =>
      proxyFor(host, port, environment, secure ? "HTTPS_PROXY" : "HTTP_PROXY"),
  });
  const client = new V2Client({
    endpoints,
    http,
    user:
      values.username === ""
        ? undefined
        : await readCredentials(values.username, () => promptPassword("Password: ")),
    timeoutMs: values.timeout,
    onRequest: (commandLine) => debug(`cURL Command: ${commandLine}`),
  });
  return { client, pool };
}

/** @throws Failure */
export async function tlsOf(values: GlobalValues): Promise<ClientTls> {
  const { certFile: cert, keyFile: key, caFile: cacert, discoverySrv, insecureDiscovery } = values;
  const serverName = insecureDiscovery ? "" : discoverySrv;
  return openTls({ cert, key, cacert, serverName, insecureSkipTlsVerify: false });
}

/** Switches to the client URLs that the members advertise. @throws Failure, CallFailure */
export async function synchronize(client: V2Client, limits: RequestLimits, debug: DebugLog): Promise<void> {
  const given = client.endpoints.join(",");
  debug(`start to sync cluster using endpoints(${given})`);
  try {
    const members = await listMembers(client, limits);
    const urls = members.flatMap(({ clientURLs }) => clientURLs);
    if (urls.length === 0) {
      process.stderr.write(
        `etcd cluster has no published client endpoints.\nTry '--no-sync' if you want to access non-published client endpoints(${given}).\n`,
      );
      throw new Failure(SERVER_ERROR.exitCode, "Error:  client: no endpoints available");
    }
    client.endpoints = urls;
  } catch (error) {
    // An endpoint that sends an invalid member list may still handle the command.
    if (!(error instanceof RequestError)) throw error;
    if (isConnectionError(error)) throw new CallFailure(BAD_CONNECTION, error);
  }
  debug(`got endpoints(${client.endpoints.join(",")}) after sync`);
}

async function endpointsOf(values: GlobalValues): Promise<readonly string[]> {
  const found = values.discoverySrv === "" ? [] : await srvEndpoints(values);
  const given = [found, values.endpoints, values.endpoint, values.peers, DEFAULT_ENDPOINTS].find(
    (urls) => urls.length > 0,
  );
  return (given ?? []).map((url) => {
    const whole = /^\w+:\/\//.test(url) ? url : `http://${url}`;
    if (/^https?:/.test(whole) && ZonedUrl.canParse(whole)) return whole;
    throw new Failure(ExitCode.error, `unsupported endpoint ${url}`, {
      hint: "--endpoints=http://HOST:PORT",
    });
  });
}
