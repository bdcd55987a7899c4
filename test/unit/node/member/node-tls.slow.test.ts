/** The TLS settings that a node derives from its flags, tested as server and as client over real connections. */
import { once } from "node:events";
import { existsSync, readFileSync, renameSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { connect, type TLSSocket } from "node:tls";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import type { ServerTls, TlsSide } from "#net/pki/tls.ts";
import { describeTlsError } from "#net/pki/tls-error.ts";
import { TlsAcceptor } from "#net/server/tls-handshake.ts";
import { openTlsSide, type SideOptions } from "#node/member/node-tls.ts";
import { type Issued, makeAuthority, type TestAuthority } from "#test/support/certificates.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";

let lines: string[] = [];
beforeEach(() => {
  lines = [];
});

async function open(
  which: "client" | "peer",
  flags: readonly string[],
  options?: SideOptions,
): Promise<TlsSide> {
  const logger = createLogger("info", (line) => lines.push(line));
  return openTlsSide(which, buildNodeConfig(...flags), logger, options);
}

/** Returns the peer TLS flags for this certificate. */
const peer = ({ certFile, keyFile }: Issued, ...more: string[]): string[] => [
  `--peer-cert-file=${certFile}`,
  `--peer-key-file=${keyFile}`,
  ...more,
];
const trusting = ({ caFile }: TestAuthority): string => `--peer-trusted-ca-file=${caFile}`;

/** The server's greeting to accepted clients. */
const HELLO = "let in";

/** Starts a server with these TLS settings. */
async function serve(tls: ServerTls): Promise<{ readonly port: number; readonly refused: Promise<string> }> {
  const rejection = Promise.withResolvers<string>();
  const acceptor = new TlsAcceptor({
    tls,
    protocols: ["http/1.1"],
    handshakeMs: 10_000,
    onRejected: ({ error }) => rejection.resolve(String(error)),
    onSecure: (socket) => {
      socket.on("error", () => undefined);
      socket.end(HELLO);
    },
  });
  const server = createServer((socket) => acceptor.accept(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    server.close();
  });
  return { port: (server.address() as AddressInfo).port, refused: rejection.promise };
}

/** Connects and returns the server's greeting, or the error. */
async function readGreeting(side: TlsSide, port: number, host = "127.0.0.1"): Promise<string> {
  const options = side.client.options();
  return new Promise((resolve) => {
    const socket: TLSSocket = connect({ ...options, port, host });
    let text = "";
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString();
    });
    socket.on("error", (error) => resolve(describeTlsError(error)));
    socket.on("close", () => resolve(text));
  });
}

function mustServe({ server }: TlsSide): ServerTls {
  if (server === undefined) throw new Error("no certificate");
  return server;
}

describe("with certificates (needs openssl)", () => {
  test("members with the same CA connect to each other, and reject certificates of another CA", async () => {
    const ours = makeAuthority();
    const theirs = makeAuthority();
    const one = await open("peer", peer(ours.issue("one"), trusting(ours)));
    const { port } = await serve(mustServe(one));
    expect(await readGreeting(await open("peer", peer(ours.issue("two"), trusting(ours))), port)).toBe(HELLO);
    const three = theirs.issue("three");
    const untrusted = await open("peer", peer(three, trusting(ours)));
    expect(await readGreeting(untrusted, port)).toBe("remote error: tls: unknown certificate authority");
    const [cert, key] = [three.certFile, three.keyFile].map((file) => readFileSync(file));
    for (const ciphers of [
      "TLS_AES_128_GCM_SHA256",
      "TLS_AES_256_GCM_SHA384",
      "TLS_CHACHA20_POLY1305_SHA256",
    ]) {
      const socket = connect({ port, host: "127.0.0.1", cert, key, ciphers, rejectUnauthorized: false });
      const [error] = (await once(socket.resume(), "error")) as [Error];
      expect(describeTlsError(error)).toBe("remote error: tls: unknown certificate authority");
    }
    const fooled = await open("peer", peer(ours.issue("four"), trusting(theirs)));
    expect(await readGreeting(fooled, port)).toBe("x509: certificate signed by unknown authority");
  });

  test("a trusted CA alone makes client certificates mandatory, with the same alert as etcd's", async () => {
    const authority = makeAuthority();
    const one = await open("peer", peer(authority.issue("one"), trusting(authority)));
    const { port, refused } = await serve(mustServe(one));
    const bare = await open("peer", [trusting(authority)]);
    expect(bare.server).toBeUndefined();
    expect(await readGreeting(bare, port)).toBe("remote error: tls: certificate required");
    expect(await refused).toBe("tls: client didn't provide a certificate");
  });

  test("a server without a trusted CA requires no client certificate", async () => {
    const authority = makeAuthority();
    const one = await open("peer", peer(authority.issue("one")));
    const { port } = await serve(mustServe(one));
    expect(await readGreeting(await open("peer", [trusting(authority)]), port)).toBe(HELLO);
  });

  test("a client without a trusted CA uses the system's CAs, unless it skips verification", async () => {
    const authority = makeAuthority();
    const one = await open("peer", peer(authority.issue("one"), "--peer-client-cert-auth"));
    const { port, refused } = await serve(mustServe(one));
    expect(await readGreeting(await open("peer", []), port)).toBe(
      "x509: certificate signed by unknown authority",
    );
    expect(await readGreeting(await open("peer", [], { skipVerification: true }), port)).toContain(
      "certificate required",
    );
    expect(await refused).not.toBe("");
  });

  test("a member presents --peer-client-cert-file on outgoing connections", async () => {
    const authority = makeAuthority();
    const strict = peer(authority.issue("one"), trusting(authority), "--peer-cert-allowed-cn=client");
    const { port, refused } = await serve(mustServe(await open("peer", strict)));
    const client = authority.issue("client");
    const pair = [`--peer-client-cert-file=${client.certFile}`, `--peer-client-key-file=${client.keyFile}`];
    const flags = peer(authority.issue("server"), trusting(authority), ...pair);
    expect(await readGreeting(await open("peer", flags), port)).toBe(HELLO);
    const without = peer(authority.issue("server"), trusting(authority));
    expect(await readGreeting(await open("peer", without), port)).toBe("remote error: tls: bad certificate");
    expect(await refused).toBe("client certificate authentication failed");
  });

  test("allowed CNs and host names also apply to the server of an outgoing connection", async () => {
    const authority = makeAuthority();
    const { port } = await serve(
      mustServe(
        await open("peer", peer(authority.issue("one", 1, "IP:127.0.0.1,DNS:a.test"), trusting(authority))),
      ),
    );
    const allowing = async (flag: string): Promise<string> =>
      readGreeting(await open("peer", peer(authority.issue("two"), trusting(authority), flag)), port);
    expect(await allowing("--peer-cert-allowed-cn=x,one")).toBe(HELLO);
    expect(await allowing("--peer-cert-allowed-cn=x")).toBe("client certificate authentication failed");
    expect(await allowing("--peer-cert-allowed-hostname=b.test,a.test")).toBe(HELLO);
    expect(await allowing("--peer-cert-allowed-hostname=b.test")).toBe(
      "client certificate authentication failed",
    );
  });

  test("a client rejects a server certificate that does not match the host name", async () => {
    const authority = makeAuthority();
    const elsewhere = authority.issue("localhost", 1, "DNS:elsewhere.test");
    const { port } = await serve(mustServe(await open("peer", peer(elsewhere))));
    expect(await readGreeting(await open("peer", [trusting(authority)]), port, "localhost")).toBe(
      "x509: certificate is valid for elsewhere.test, not localhost",
    );
  });

  test("a peer's address must match its certificate unless the check is off; a client's need not", async () => {
    const authority = makeAuthority();
    const flags = peer(authority.issue("one"), trusting(authority));
    const away = await open("peer", peer(authority.issue("away", 1, "IP:10.9.9.9"), trusting(authority)));
    const strict = await serve(mustServe(await open("peer", flags)));
    expect(await readGreeting(away, strict.port)).toBe("");
    expect(await strict.refused).toBe("x509: certificate is valid for 10.9.9.9, not 127.0.0.1");
    const lax = await open("peer", [...flags, "--experimental-peer-skip-client-san-verification"]);
    expect(await readGreeting(away, (await serve(mustServe(lax))).port)).toBe(HELLO);
    const clients = await open(
      "client",
      flags.map((flag) => flag.replace("--peer-", "--")),
    );
    expect(await readGreeting(away, (await serve(mustServe(clients))).port)).toBe(HELLO);
  });

  test("a certificate is rejected as soon as the CRL file lists it", async () => {
    const authority = makeAuthority();
    const two = authority.issue("two");
    const { pem } = authority.revoke();
    const flags = peer(authority.issue("one"), trusting(authority), `--peer-crl-file=${pem}`);
    const { port, refused } = await serve(mustServe(await open("peer", flags)));
    const side = await open("peer", peer(two, trusting(authority)));
    expect(await readGreeting(side, port)).toBe(HELLO);
    authority.revoke(two);
    expect(await readGreeting(side, port)).toBe("");
    expect(await refused).toMatch(/^transport: certificate serial [0-9a-f]+ revoked$/);
  });

  test("a client presents its renewed certificate on its next connection", async () => {
    const authority = makeAuthority();
    const strict = peer(authority.issue("one"), trusting(authority), "--peer-cert-allowed-cn=new");
    const { port } = await serve(mustServe(await open("peer", strict)));
    const before = authority.issue("old");
    const after = authority.issue("new");
    const side = await open("peer", peer(before, trusting(authority)));
    expect(await readGreeting(side, port)).toBe("remote error: tls: bad certificate");
    renameSync(after.keyFile, before.keyFile);
    renameSync(after.certFile, before.certFile);
    expect(await readGreeting(side, port)).toBe(HELLO);
    expect(lines.join("")).toContain("certificate files changed");
  });

  test("--tls-min-version and --cipher-suites apply to incoming and outgoing connections", async () => {
    const authority = makeAuthority();
    const one = peer(authority.issue("one"), trusting(authority));
    const newest = await serve(mustServe(await open("peer", [...one, "--tls-min-version=TLS1.3"])));
    const old = await open("peer", [...one, "--tls-max-version=TLS1.2"]);
    expect(await readGreeting(old, newest.port)).toBe("remote error: tls: protocol version not supported");
    const cipher = (name: string): string[] => [...one, `--cipher-suites=TLS_ECDHE_ECDSA_WITH_${name}`];
    const narrow = await serve(mustServe(await open("peer", cipher("AES_128_GCM_SHA256"))));
    expect(await readGreeting(old, narrow.port)).toBe(HELLO);
    const other = await open("peer", [...cipher("AES_256_GCM_SHA384"), "--tls-max-version=TLS1.2"]);
    expect(await readGreeting(other, narrow.port)).toBe("remote error: tls: handshake failure");
  });

  test("incomplete or conflicting TLS flags and unusable files are rejected", async () => {
    const authority = makeAuthority();
    const one = authority.issue("one");
    const expectRejected = async (flags: readonly string[], text: string | RegExp): Promise<void> =>
      expect(open("peer", flags)).rejects.toThrow(text);
    await expectRejected(
      [`--peer-cert-file=${one.certFile}`],
      `KeyFile and CertFile must both be present[key: , cert: ${one.certFile}]: the key of the peer side is missing`,
    );
    await expectRejected(
      peer(one, `--peer-client-key-file=${one.keyFile}`),
      `ClientKeyFile and ClientCertFile must both be present or both absent[key: ${one.keyFile}, cert: ]`,
    );
    await expectRejected(
      peer(one, "--peer-cert-allowed-cn=a,b", "--peer-cert-allowed-hostname=c"),
      'AllowedCNs and AllowedHostnames are mutually exclusive (cns=["a" "b"], hostnames=["c"])',
    );
    await expectRejected(
      peer(one, `--peer-trusted-ca-file=${one.keyFile}`),
      /one\.key: expected a PEM certificate/,
    );
    await expectRejected(peer(one, trusting(authority), "--peer-crl-file=/nowhere"), "/nowhere");
  });

  test("explicit certificates take precedence over --peer-auto-tls", async () => {
    const authority = makeAuthority();
    const dataDir = `--data-dir=${authority.folder}`;
    const side = await open("peer", peer(authority.issue("one"), "--peer-auto-tls", dataDir));
    expect(mustServe(side).clientCertAuth).toBe(false);
    expect(lines.join("")).toContain("ignoring peer auto TLS since certs given");
    expect(existsSync(join(authority.folder, "fixtures"))).toBe(false);
  });

  test("--peer-auto-tls generates a certificate and verifies neither clients nor servers", async () => {
    const { folder, caFile } = makeAuthority();
    const flags = ["--peer-auto-tls", `--data-dir=${folder}`, "--listen-peer-urls=https://127.0.0.1:1"];
    const side = await open("peer", [...flags, `--peer-trusted-ca-file=${caFile}`]);
    expect(existsSync(join(folder, "fixtures", "peer", "key.pem"))).toBe(true);
    expect(lines.join("")).toContain("peer auto TLS does not verify client certificates");
    const { port } = await serve(mustServe(side));
    expect(await readGreeting(side, port)).toBe(HELLO);
    expect(await readGreeting(await open("peer", []), port)).toBe(
      "x509: certificate signed by unknown authority",
    );
  });
});
