/** Which certificate a proxy presents to the members, and what it says when a handshake fails. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer, type TLSSocket, type TlsOptions } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { requestMember } from "#net/client/http-client.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import { createTestAuthority, listTlsFlags } from "../authority.ts";
import { type FakeMember, openMember } from "./support.ts";
import { newDataDir, openCluster, start, text } from "./whole-proxy.ts";

const LEND = "--proxy-lend-cert";
const HTTPS = "--listen-client-urls=https://127.0.0.1:0";

/** Puts a TLS port in front of a fake member, and returns its URL. */
async function addTls(member: FakeMember, files: TlsFiles, options: TlsOptions = {}): Promise<string> {
  const [ca, cert, key] = [files.caFile, files.certFile, files.keyFile].map((path) => readFileSync(path));
  const server = createServer({ ca, cert, key, requestCert: true, ...options }, (socket) =>
    member.server.emit("connection", socket),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Opens a member that answers with the name in its client's certificate, or with "nobody". */
async function openSite(options: TlsOptions = {}) {
  const { issue } = await createTestAuthority();
  const [server, peer, own] = [await issue("server"), await issue("peer"), await issue("own")];
  const inner = await openMember(({ socket }, outgoing) => {
    const { subject } = (socket as TLSSocket).getPeerCertificate();
    outgoing.end(subject?.CN ?? "nobody");
  });
  const { url } = await openCluster("", { clientURLs: [await addTls(inner, server, options)] });
  const FLAGS: Record<string, readonly string[]> = {
    server: listTlsFlags("--", server),
    "server-without-ca": listTlsFlags("--", server).slice(0, 2),
    peer: listTlsFlags("--peer-", peer),
    ca: [`--trusted-ca-file=${server.caFile}`],
    own: [`--client-cert-file=${own.certFile}`, `--client-key-file=${own.keyFile}`],
    https: [HTTPS],
    both: [`${HTTPS},http://localhost:0`],
    unix: [`--listen-client-urls=unix://${join(newDataDir(), "socket")}`],
    "auto-tls": ["--auto-tls"],
    lend: [LEND],
  };
  return async (words: string, ...more: string[]) => {
    const proxy = await start([url], [...words.split(" ").flatMap((word) => FLAGS[word] ?? []), ...more]);
    const tls = openTlsFiles(own, true).options;
    const request = { method: "PUT", path: "/v2/keys/a" } as const;
    const { body } = await requestMember(proxy.clientUrls[0] ?? "", request, { tls, timeoutMs: 60_000 });
    return { body, lines: proxy.lines };
  };
}

test.each([
  ["server", "nobody"],
  ["peer", "nobody"],
  ["own ca", "nobody"],
  ["server both", "nobody"],
  ["server-without-ca auto-tls https", "nobody"],
  ["peer ca auto-tls https", "nobody"],
  ["server https", "server"],
  ["server unix", "server"],
  ["server peer lend", "server"],
  ["peer lend", "peer"],
  ["peer ca lend", "peer"],
  ["own peer lend", "own"],
  ["own server peer https", "own"],
])("a proxy with the flags %j is %s to the members", async (words, name) => {
  const ask = await openSite({ rejectUnauthorized: false });
  expect((await ask(words)).body).toBe(name);
});

test.each([
  ["server", /withholds its own because http:\/\/127\.0\.0\.1:0 accepts .* --proxy-lend-cert/],
  ["ca", /give the proxy --client-cert-file .* --proxy-lend-cert/],
  ["lend", /give the proxy the members' CA with --trusted-ca-file/],
])("a proxy with the flags %j names the missing one to its client and in its log", async (words, advice) => {
  const { body, lines } = await (await openSite())(words);
  expect(body).toMatch(advice);
  expect(body).not.toMatch(/Node\.js|may still take effect/);
  await expect.poll(() => lines.find((line) => line.includes("proxy is not forwarding"))).toMatch(advice);
});

test("a proxy names the peer flag that it lacks", async () => {
  const files = await (await createTestAuthority()).issue("peer");
  const peerUrls = [await addTls(await openCluster(), files)];
  expect(await text(await start(peerUrls))).toContain("; set --peer-trusted-ca-file");
  expect(await text(await start(peerUrls, ["--peer-auto-tls"]))).toContain("; set --peer-cert-file");
  expect(await text(await start(peerUrls, listTlsFlags("--peer-", files)))).toBe("got");
});
