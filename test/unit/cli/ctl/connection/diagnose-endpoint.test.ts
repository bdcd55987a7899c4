/** The hints for a wrong address, port or protocol. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { diagnoseEndpoint } from "#cli/ctl/connection/diagnose-endpoint.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { getFreePort } from "#test/support/ports.ts";
import { stopClock } from "#test/support/stop-clock.ts";

const PLAIN = openTlsFiles(NO_TLS);

// A probe gives up after one second, which a busy machine can exceed.
beforeEach(() => stopClock("setTimeout", "clearTimeout"));

/** Returns ctl's hint for a server, with HERE instead of the server's address. */
async function getHint(
  scheme: string,
  server: Server,
  { cacert = "", insecureSkipTlsVerify = false, certFile = "", keyFile = "" } = {},
): Promise<string | undefined> {
  server.on("connection", (socket: Socket) => socket.on("error", () => undefined)).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const here = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const tls = openTlsFiles({ ...NO_TLS, caFile: cacert, certFile, keyFile }, insecureSkipTlsVerify);
  return (await diagnoseEndpoint(`${scheme}://${here}`, tls, {}, certFile))?.replaceAll(here, "HERE");
}

const createFixedServer = (answer: string): Server =>
  createServer((socket) => socket.once("data", () => socket.end(answer)));

const OK = "HTTP/1.1 200 OK\r\n\r\n";
const USE_MEMBER = "use a member's client URL (--advertise-client-urls), usually on port 2379";

test.for([
  ["HTTP/1.1 404 Not Found\r\n\r\n", `HERE is a web server that does not serve etcd's v3 API; ${USE_MEMBER}`],
  [`${OK}[{"id":1}]`, `HERE is a peer port, not a client port; ${USE_MEMBER}`],
  [`${OK}{"etcdserver":"3.5.16"}`, expect.stringContaining("HERE serves etcd's HTTP API but not gRPC")],
  [`${OK}{"quorate":"0.2.0"}`, expect.stringContaining("HERE is a discovery service, not a member")],
  [`${OK}{"endpoints":[]}`, expect.stringContaining("HERE is a proxy that has not reached any member")],
  [
    `${OK}{"endpoints":[],"problem":"it is lost\\u001b[2J","advice":"reset it"}`,
    expect.stringMatching(/^HERE is a proxy that is not forwarding: it is lost[ -~]+; reset it$/),
  ],
  [
    `${OK}{"endpoints":["http://b:2379","http://\x1b[2J","http://$(reboot)","http://[::1]:2379"]}`,
    "HERE is etcd's v2 proxy, which forwards only the v2 API; use the members' endpoints: http://[::1]:2379,http://b:2379",
  ],
  ["-ERR unknown command\r\n", "HERE is not an etcd server; check --endpoints"],
  [
    "\x15\x03\x01\0\x02\x02\x46",
    "HERE serves https, not http; use --endpoints=https://HERE with --cacert=FILE",
  ],
] as const)("ctl diagnoses a server that responds with %j", async ([answer, hint]) => {
  expect(await getHint("http", createFixedServer(answer))).toEqual(hint);
});

test("ctl's hint says that nothing listens on a closed port", async () => {
  const port = await getFreePort();
  expect(await diagnoseEndpoint(`http://127.0.0.1:${port}`, PLAIN, {})).toContain(
    `nothing is listening at 127.0.0.1:${port}`,
  );
});

test("ctl's hint reports a server that accepts connections but does not respond", async () => {
  const silent = createServer((socket) => socket.once("data", () => vi.advanceTimersByTime(1000)));
  expect(await getHint("http", silent)).toContain("HERE accepts connections but does not respond");
});

test("ctl's hint names the flag for a discovery URL that was given as an endpoint", async () => {
  expect(await diagnoseEndpoint("http://127.0.0.1:8087/0123abcd", PLAIN, {})).toContain(
    "with --discovery instead",
  );
});

test("ctl's hint names the proxy from HTTPS_PROXY", async () => {
  const environment = { HTTPS_PROXY: "http://proxy.example:3128" };
  expect(await diagnoseEndpoint("http://10.0.0.1:2379", PLAIN, environment)).toContain(
    "the proxy proxy.example:3128",
  );
});

test("ctl's hints explain each kind of TLS misconfiguration", async () => {
  const authority = makeAuthority();
  const { certFile, keyFile } = authority.issue("server");
  const own = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const https = (options: TlsOptions = {}): Server =>
    createTlsServer({ ...own, ...options }, (socket) => {
      socket.on("error", () => undefined).once("data", () => socket.end("\0\0\0\x04"));
    });
  const cacert = authority.caFile;
  expect(await getHint("https", https(), { cacert })).toBeUndefined();
  expect(await getHint("https", https(), { insecureSkipTlsVerify: true })).toBeUndefined();
  expect(await getHint("https", https())).toContain("signed by an unknown CA: set --cacert=FILE");
  expect(await getHint("https", createFixedServer("HTTP/1.1 400 Bad Request\r\n\r\n"), { cacert })).toBe(
    "HERE serves http, not https; use --endpoints=http://HERE, without --cacert=FILE and --cert=FILE --key=FILE",
  );
  // Like etcd's client port, this server silently closes connections with an unknown protocol.
  const closingServer = createServer((socket) =>
    socket.once("data", (bytes) => {
      if (bytes[0] === 0x16) socket.destroy();
      else socket.end("HTTP/1.1 404 Not Found\r\n\r\n");
    }),
  );
  expect(await getHint("https", closingServer, { cacert })).toContain("HERE serves http, not https");
  const strict = https({ ca: readFileSync(cacert), requestCert: true, rejectUnauthorized: true });
  expect(await getHint("https", strict, { cacert })).toBe(
    "HERE requires a client certificate from a CA that it trusts; set --cert=FILE --key=FILE",
  );
});

test.for([
  [2, /^HERE rejects the certificate in \S+; use one that is not revoked/],
  [-1, /^HERE rejects the certificate in \S+, which expired on .*; renew it/],
] as const)("ctl's hint says why a certificate of %i days is rejected", async ([days, hint]) => {
  const badCertificate = createFixedServer("\x15\x03\x03\0\x02\x02\x2a");
  expect(await getHint("https", badCertificate, makeAuthority().issue("app", days))).toMatch(hint);
});
