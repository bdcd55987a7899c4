/**
 * Tests the gRPC transport with independent clients: grpcio, curl, nghttp, h2load, and @grpc/grpc-js over TLS. The
 * etcdctl tests cover grpc-go.
 */
import { readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import { type ChannelCredentials, Client, credentials } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { type Methods, unary } from "#etcd-api/server/service.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { openServerTls } from "#net/pki/server-tls.ts";
import { Listener, type ListenerLimits } from "#net/server/listener.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { findGrpcio, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { RECEIVE_BYTES_MAX, serve } from "#test/unit/etcd-api/server/support/serving.ts";

const LIMITS: ListenerLimits = {
  headerBytesMax: 4096,
  headerCountMax: 100,
  connectionsMax: 100,
  headersMs: 10_000,
  requestMs: 10_000,
  checkMs: 1000,
  keepAliveMs: 10_000,
  stalledMs: 0,
  readMs: 0,
  writeMs: 0,
};

/** Responds with the request as an HTTP/1.1 listener sees it. */
function describe(incoming: IncomingMessage, outgoing: ServerResponse): void {
  let bytes = 0;
  incoming.on("data", (piece: Buffer) => (bytes += piece.length));
  incoming.on("end", () => {
    const { method, url, headers, httpVersion } = incoming;
    const secure = "encrypted" in incoming.socket;
    outgoing.setHeader("x-first", "1");
    outgoing.end(JSON.stringify({ method, url, host: headers.host, httpVersion, bytes, secure }));
  });
}

test("grpcio calls, streams, waits, cancels and compresses", async (context) => {
  const [lab, python] = openLab(context, findGrpcio());
  const { address } = await serve();
  const script = join(import.meta.dirname, "../../../support/lab/grpc-client.py");
  expect((await lab.ok(python, [script, address])).split("\n")).toEqual([
    "echo 1000000 one+one+two",
    "later later",
    "fail NOT_FOUND: nothing of 2 bytes: 100 % ü",
    "unknown UNIMPLEMENTED: unknown method Nothing for service test.Echo",
    // The timers of the client and the server expire within 10 ms of each other, and either can be first.
    expect.stringMatching(/^deadline DEADLINE_EXCEEDED: (Deadline Exceeded|context deadline exceeded)$/),
    `too long RESOURCE_EXHAUSTED: grpc: received message larger than max (2097153 vs. ${RECEIVE_BYTES_MAX})`,
    "many 10000000",
    "count 3000000",
    "chat [0, 1, 70000, 2000000]",
    "gzip 100000",
    "at once True",
    "cancelled True",
  ]);
});

async function curl(lab: Lab, program: string, ...args: string[]): Promise<string> {
  return lab.ok(program, ["-sS", "--max-time", "20", ...args]);
}

test("curl gets plain HTTP responses from the gRPC server over HTTP/2", async (context) => {
  const [lab, program] = openLab(context, findProgram("curl"));
  const { address } = await serve({ fallback: describe });
  const request = (...args: string[]): Promise<string> =>
    curl(lab, program, "--http2-prior-knowledge", ...args);
  const seen = { url: "/health?x=1", host: address, httpVersion: "1.1", bytes: 0, secure: false };
  expect(JSON.parse(await request(`http://${address}/health?x=1`))).toEqual({ ...seen, method: "GET" });
  const file = join(lab.dir, "body");
  writeFileSync(file, Buffer.alloc(3_000_000, "x"));
  const put = await request("-T", file, `http://${address}/health?x=1`);
  expect(JSON.parse(put)).toEqual({ ...seen, method: "PUT", bytes: 3_000_000 });
  // This body has no declared length.
  const post = await lab.ok("sh", [
    "-c",
    `head -c 200000 /dev/zero | ${program} -sS --http2-prior-knowledge -X POST -T - http://${address}/health?x=1`,
  ]);
  expect(JSON.parse(post)).toEqual({ ...seen, method: "POST", bytes: 200_000 });
  const head = await request("-I", `http://${address}/`);
  expect(head).toMatch(/^HTTP\/2 200 \r\nx-first: 1\r\n/);
});

test("curl gets 405 for a gRPC request with the method GET", async (context) => {
  const [lab, program] = openLab(context, findProgram("curl"));
  const { address } = await serve();
  const request = (...args: string[]): Promise<string> =>
    curl(lab, program, "--http2-prior-knowledge", "-i", `http://${address}/test.Echo/Echo`, ...args);
  const get = await request("-H", "content-type: application/grpc");
  expect(get).toMatch(/^HTTP\/2 405 \r\n[\s\S]*grpc-message: Received a HEADERS frame with :method "GET"/);
});

test("nghttp and h2load complete their gRPC calls without errors", async (context) => {
  const [lab, [nghttp, h2load]] = openLab(context, requireBoth(findProgram("nghttp"), findProgram("h2load")));
  const { address } = await serve({ fallback: describe });
  const body = join(lab.dir, "message");
  writeFileSync(body, Buffer.alloc(5));
  const grpc = ["-H", "content-type: application/grpc", "-H", "te: trailers", "-d", body];
  const printed = await lab.ok(nghttp, [
    "-nv",
    "--no-dep",
    "-m5",
    ...grpc,
    `http://${address}/test.Echo/Echo`,
  ]);
  expect(printed.match(/grpc-status: 0/g)).toHaveLength(5);
  const load = await lab.ok(h2load, [
    "-c20",
    "-m50",
    "-n20000",
    ...grpc,
    `http://${address}/test.Echo/Later`,
  ]);
  expect(load).toContain("20000 succeeded, 0 failed, 0 errored, 0 timeout");
});

/** A service that returns its client's identity. */
const WHO: Methods = new Map([
  [
    "/test.Echo/Who",
    unary(
      () => undefined,
      encodeLatin1,
      (_request, call) => `${call.commonName} at ${call.remoteAddress.replace(/\d+$/, "PORT")}`,
    ),
  ],
]);

test("over TLS, gRPC and plain HTTP share a listener, and the certificate identifies the caller", async (context) => {
  const [lab, program] = openLab(context, findProgram("curl"));
  const authority = makeAuthority();
  const own = authority.issue("server", 2, "IP:127.0.0.1,DNS:server.test");
  const root = authority.issue("root");
  const files = { certFile: own.certFile, keyFile: own.keyFile };
  const tls = openServerTls({ files, trustedCaFile: authority.caFile }, silentLogger);
  const { server } = await serve({ methods: WHO, fallback: describe });
  const listener = await Listener.open({
    address: { host: "127.0.0.1", port: 0 },
    namedBy: "--test",
    plain: true,
    tls,
    limits: LIMITS,
    onRequest: describe,
    onHttp2: (socket) => server.serve(socket),
    onRejected: () => {},
    logger: silentLogger,
  });
  lab.onClose(() => listener.close(0));
  const address = listener.urls[0]?.split("//")[1] ?? "";

  const [ca, key, cert] = [authority.caFile, root.keyFile, root.certFile].map((file) => readFileSync(file));
  const secure = credentials.createSsl(ca ?? null, key ?? null, cert ?? null);
  expect(await fetchIdentity(lab, address, secure)).toBe("root at 127.0.0.1:PORT");
  expect(await fetchIdentity(lab, address, credentials.createInsecure())).toBe("undefined at 127.0.0.1:PORT");

  const shown = ["--cacert", authority.caFile, "--key", root.keyFile, "--cert", root.certFile];
  const page = await curl(
    lab,
    program,
    "-w",
    "\n%{http_version}",
    ...shown,
    "-d",
    "abc",
    `https://${address}/version`,
  );
  const [answer = "", version] = page.split("\n");
  expect(version).toBe("2");
  expect(JSON.parse(answer)).toMatchObject({
    method: "POST",
    url: "/version",
    host: address,
    bytes: 3,
    secure: true,
  });
});

const toBuffer = (text: string): Buffer => Buffer.from(text);

function fetchIdentity(lab: Lab, address: string, as: ChannelCredentials): Promise<string> {
  // For an IP address, grpc-js would send a server name that Node's TLS rejects.
  const client = new Client(address, as, { "grpc.ssl_target_name_override": "server.test" });
  lab.onClose(() => client.close());
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest("/test.Echo/Who", toBuffer, String, "", (error, name?: string) => {
      if (error === null) resolve(name ?? "");
      else reject(error);
    });
  });
}
