import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import type { TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { HAS_OPENSSL, makeAuthority } from "#test/support/certificates.ts";
import { freePort } from "#test/support/ports.ts";
import { readGrpcProxyOptions } from "#tools/proxy/grpc-proxy/flags.ts";
import { startGrpcProxy } from "#tools/proxy/grpc-proxy/start.ts";

test.skipIf(!HAS_OPENSSL)("/metrics uses a renewed certificate, and gRPC keeps the checked one", async () => {
  const { issue, caFile } = makeAuthority();
  const [server, client] = [issue("server"), issue("", 2, "DNS:old")];
  const [ca, cert, key] = [caFile, server.certFile, server.keyFile].map((file) => readFileSync(file));
  const seen: Record<string, string | undefined> = {};
  const member = createSecureServer(
    { ca, cert, key, requestCert: true, allowHTTP1: true },
    (request, response) => {
      seen[request.url] = (request.socket as TLSSocket).getPeerCertificate().subjectaltname;
      response.writeHead(404).end();
    },
  );
  await once(member.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void member.close());
  const flags = [
    `--endpoints=127.0.0.1:${(member.address() as AddressInfo).port}`,
    `--listen-addr=127.0.0.1:${await freePort()}`,
    `--cacert=${caFile}`,
    `--cert=${client.certFile}`,
    `--key=${client.keyFile}`,
  ];
  const options = readGrpcProxyOptions(flags, {});
  if (options === "help") throw new Error("help");
  const proxy = await startGrpcProxy(options, silentLogger);
  onTestFinished(() => proxy.close(0));

  issue("", 2, "DNS:new");
  await fetch(`${proxy.url}/metrics`);
  // A health check gives up after one second, on a busy machine possibly before it has reached the member.
  await expect
    .poll(() => fetch(`${proxy.url}/health`).then(() => Object.keys(seen)))
    .toContain("/etcdserverpb.KV/Range");
  expect(seen).toEqual({ "/metrics": "DNS:new", "/etcdserverpb.KV/Range": "DNS:old" });
});
