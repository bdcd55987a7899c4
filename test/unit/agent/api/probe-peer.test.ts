import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpServer, type RequestListener } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { createServer, type Server } from "node:net";
import { expect, it } from "vitest";
import { probePeer } from "#agent/api/agent-client.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { type Issued, makeAuthority } from "#test/support/certificates.ts";
import { getFreePort } from "#test/support/ports.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { advanceUntil, listenUntilTestEnds } from "./test-port.ts";

const { signal } = new AbortController();
const MEMBER = { type: "member", clusterId: "c1" };
const answerAsMember: RequestListener = (_request, response) =>
  response.setHeader("X-Etcd-Cluster-ID", "c1").end("[]");
const hangUp: RequestListener = ({ socket }) => socket.destroy();

async function probe(scheme: string, server: Server, tls?: ClientTls) {
  return probePeer(
    `${scheme}://${await listenUntilTestEnds(server)}`,
    tls && { ...tls, hasOwnCa: true },
    signal,
  );
}

it("tells a member's peer port from a closed port and from other programs", async () => {
  stopClock("setTimeout", "clearTimeout");
  expect(await probe("http", createHttpServer(answerAsMember))).toEqual(MEMBER);
  expect((await probePeer(`http://127.0.0.1:${await getFreePort()}`, undefined, signal)).type).toBe(
    "refused",
  );
  expect((await probePeer("nonsense", undefined, signal)).type).toBe("error");
  expect(
    (
      await probe(
        "http",
        createHttpServer((_request, response) => response.end()),
      )
    ).type,
  ).toBe("foreign");
  expect(
    (
      await probe(
        "http",
        createServer((socket) => socket.write("SSH-2.0\r\n")),
      )
    ).type,
  ).toBe("foreign");
});

it.for(["http", "https"])(
  "tells a paused member from a port forwarder without a member, over %s",
  async (scheme) => {
    stopClock("setTimeout", "clearTimeout");
    expect(
      (
        await probe(
          scheme,
          createServer((socket) => socket.destroy()),
        )
      ).type,
    ).toBe("error");
    const paused = createServer();
    const answer = probe(scheme, paused);
    await once(paused, "connection");
    expect(await advanceUntil(answer)).toEqual({ type: "listening" });
  },
);

it("does not treat a member as gone after a certificate error, unless the certificate is from another CA", async () => {
  stopClock("setTimeout", "clearTimeout");
  const { caFile, issue } = makeAuthority();
  const peer = issue("peer");
  const expired = issue("expired", -1);
  const tls = openTlsFiles({ ...peer, caFile });
  const serve = ({ certFile, keyFile }: Issued, listener: RequestListener): Server =>
    createHttpsServer(
      {
        cert: readFileSync(certFile),
        key: readFileSync(keyFile),
        ca: readFileSync(caFile),
        requestCert: true,
      },
      listener,
    );
  expect(await probe("https", serve(expired, answerAsMember), tls)).toEqual(MEMBER);
  expect(await probe("https", serve(expired, hangUp), tls)).toEqual({
    type: "certificate",
    text: "its certificate has expired",
  });
  expect((await probe("https", serve(peer, answerAsMember))).type).toBe("certificate");
  expect((await probe("https", serve(peer, hangUp), tls)).type).toBe("certificate");
  expect((await probe("https", serve(makeAuthority().issue("peer"), hangUp), tls)).type).toBe("foreign");
});
