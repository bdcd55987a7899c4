/** The cluster that flags name. Source: etcd `etcdctl/ctlv2/command/util.go@v3.4.23`, `client/client.go` (Sync). */

import { HttpClient } from "../../../wire/net/http-client.ts";
import { ConnectionPool } from "../../../wire/net/http-request.ts";
import { proxyFor } from "../../../wire/net/proxy-for.ts";
import { ZonedUrl } from "../../../wire/net/zoned-url.ts";
import type { ClientTls } from "../../../wire/pki/tls.ts";
import { ExitCode, Failure, failingWith } from "../exit.ts";
import { srvEndpoints } from "../srv-endpoints.ts";
import { openTls } from "../tls.ts";
import { Client } from "./client.ts";
import { BAD_CONNECTION, isConnectionError, RequestError, SERVER_ERROR } from "./failures.ts";
import { listMembers } from "./members.ts";
import { splitUser } from "./password.ts";
import type { GlobalValues, Session } from "./session.ts";

const DEFAULT_ENDPOINTS = ["http://127.0.0.1:2379", "http://127.0.0.1:4001"];

export interface Connection {
  readonly client: Client;
  readonly pool: ConnectionPool;
}

/** Nothing is connected yet. @throws Failure */
export async function open(session: Session): Promise<Connection> {
  const { values, environment } = session;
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
  const client = new Client({
    endpoints,
    http,
    user: values.username === "" ? undefined : await splitUser(values.username, "Password: "),
    timeoutMs: values.timeout,
    onRequest: (commandLine) => session.debug(`cURL Command: ${commandLine}`),
  });
  return { client, pool };
}

/** @throws Failure */
export async function tlsOf(values: GlobalValues): Promise<ClientTls> {
  const { certFile: cert, keyFile: key, caFile: cacert, discoverySrv, insecureDiscovery } = values;
  const serverName = insecureDiscovery ? "" : discoverySrv;
  return openTls({ cert, key, cacert, serverName, insecureSkipTlsVerify: false });
}

/** Goes over to the endpoints that the members name. @throws Failure, CallFailure */
export async function synchronize(client: Client, session: Session): Promise<void> {
  const given = client.endpoints.join(",");
  session.debug(`start to sync cluster using endpoints(${given})`);
  try {
    const members = await listMembers(client, session.limits());
    const urls = members.flatMap(({ clientURLs }) => clientURLs);
    if (urls.length === 0) {
      process.stderr.write(
        `etcd cluster has no published client endpoints.\nTry '--no-sync' if you want to access non-published client endpoints(${given}).\n`,
      );
      throw new Failure(SERVER_ERROR.exitCode, "Error:  client: no endpoints available");
    }
    client.endpoints = urls;
  } catch (error) {
    // Whoever answers with nonsense here may do better with the command itself.
    if (!(error instanceof RequestError)) throw error;
    if (isConnectionError(error)) await failingWith(BAD_CONNECTION, Promise.reject(error));
  }
  session.debug(`got endpoints(${client.endpoints.join(",")}) after sync`);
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
