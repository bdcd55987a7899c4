/** The listeners that a node opens for its listen URLs. */
import { mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import type { TlsSide } from "#net/pki/tls.ts";
import type { Listener } from "#net/server/listener.ts";
import {
  openClientListeners,
  openMetricsListeners,
  openPeerListeners,
  planClientListeners,
  type Serving,
  warnAboutIgnoredTls,
} from "#node/member/listeners.ts";
import { openTlsSide } from "#node/member/node-tls.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";

/** These tests never read the files, so they need not exist. */
const CERTIFICATES = ["--cert-file=c", "--key-file=k", "--peer-cert-file=c", "--peer-key-file=k"];

function config(...flags: string[]): NodeConfig {
  return buildNodeConfig("--advertise-client-urls=http://127.0.0.1:1", ...CERTIFICATES, ...flags);
}

const NO_TLS: TlsSide = { server: undefined, client: { options: () => ({}) } };
const SERVING: Serving = {
  onRequest: (incoming, outgoing) => outgoing.end(`h1 ${incoming.url}`),
  onHttp2: (socket) => socket.end("h2"),
};

async function trackListeners(listeners: Promise<Listener[]>): Promise<readonly string[]> {
  const opened = await listeners;
  onTestFinished(async () => {
    await Promise.all(opened.map((listener) => listener.close(0)));
  });
  return opened.flatMap(({ urls }) => urls);
}

/** Sends bytes to a listener and returns its response. */
async function exchange(url: string, bytes: string): Promise<string> {
  const { hostname, port } = new URL(url);
  const socket = connect(Number(port), hostname.replaceAll(/[[\]]/g, ""));
  let text = "";
  socket.setEncoding("latin1").on("data", (chunk: string) => {
    text += chunk;
  });
  socket.on("error", () => undefined);
  socket.write(bytes);
  return new Promise((resolve) => socket.once("close", () => resolve(text)));
}

const GET = "GET /a HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n";
const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

describe("listener planning", () => {
  const plan = (...flags: string[]): ReturnType<typeof planClientListeners> =>
    planClientListeners(config(...flags), true, silentLogger);

  test("http and https URLs with the same address share one listener", async () => {
    const urls = "https://127.0.0.1:1,http://127.0.0.1:1,http://127.0.0.1:2";
    expect(await plan(`--listen-client-urls=${urls}`)).toEqual([
      {
        address: { host: "127.0.0.1", port: 1 },
        namedBy: "--listen-client-urls http://127.0.0.1:1,https://127.0.0.1:1",
        plain: true,
        secure: true,
        httpOnly: false,
      },
      {
        address: { host: "127.0.0.1", port: 2 },
        namedBy: "--listen-client-urls http://127.0.0.1:2",
        plain: true,
        secure: false,
        httpOnly: false,
      },
    ]);
  });

  test("an address cannot be in both --listen-client-urls and --listen-client-http-urls", async () => {
    await expect(
      plan("--listen-client-urls=https://127.0.0.1:1", "--listen-client-http-urls=http://127.0.0.1:1"),
    ).rejects.toThrow(
      "cannot bind both --client-listen-urls and --client-listen-http-urls on the same url http://127.0.0.1:1",
    );
  });

  test("an https URL without a certificate is rejected with etcd's message", async () => {
    const secure = config(
      "--listen-client-urls=https://127.0.0.1:1",
      "--listen-peer-urls=https://127.0.0.1:1",
      "--listen-metrics-urls=https://127.0.0.1:1",
    );
    await expect(planClientListeners(secure, false, silentLogger)).rejects.toThrow(
      "TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:1 with HTTPS scheme",
    );
    await expect(openPeerListeners(secure, NO_TLS, SERVING, silentLogger)).rejects.toThrow(
      "cannot listen on TLS for https://127.0.0.1:1: KeyFile and CertFile are not presented",
    );
    await expect(openMetricsListeners(secure, NO_TLS, SERVING, silentLogger)).rejects.toThrow(
      "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url",
    );
  });
});

test("a client listener serves HTTP/1.1 and HTTP/2 on one port", async () => {
  const [url = ""] = await trackListeners(
    openClientListeners(config("--listen-client-urls=http://127.0.0.1:0"), NO_TLS, SERVING, silentLogger),
  );
  expect(await exchange(url, GET)).toContain("h1 /a");
  expect(await exchange(url, PREFACE)).toBe("h2");
});

test("with --listen-client-http-urls, those URLs serve only HTTP/1.1 and the others only gRPC", async () => {
  const flags = [
    "--listen-client-urls=http://127.0.0.1:0",
    `--listen-client-http-urls=http://127.0.0.1:${await getFreePort()}`,
  ];
  const [grpc = "", http = ""] = await trackListeners(
    openClientListeners(config(...flags), NO_TLS, SERVING, silentLogger),
  );
  expect(await exchange(grpc, GET)).toBe("");
  expect(await exchange(grpc, PREFACE)).toBe("h2");
  expect(await exchange(http, GET)).toContain("h1 /a");
  expect(await exchange(http, PREFACE)).toBe("");
});

test("if one of several addresses cannot be bound, no listener is left open", async () => {
  const [taken = ""] = await trackListeners(
    openClientListeners(config("--listen-client-urls=http://127.0.0.1:0"), NO_TLS, SERVING, silentLogger),
  );
  const folder = mkdtempSync(join(tmpdir(), "quorate-listeners-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = `unix://${folder}/a.sock`;
  const both = config(`--listen-client-urls=${taken},${file}`);
  const urls = [...both.listenClientUrls].toSorted((a) => (a.scheme === "unix" ? -1 : 1));
  await expect(
    openClientListeners({ ...both, listenClientUrls: urls }, NO_TLS, SERVING, silentLogger),
  ).rejects.toThrow(`cannot listen on --listen-client-urls ${taken}: the port is in use`);
  const gone = new Promise((resolve) => {
    request({ socketPath: `${folder}/a.sock` })
      .once("error", (error: NodeJS.ErrnoException) => resolve(error.code))
      .end();
  });
  expect(await gone).toBe("ENOENT");
});

test("peer and metrics listeners serve HTTP/1.1, and the metrics listener rejects HTTP/2", async () => {
  const flags = ["--listen-peer-urls=http://127.0.0.1:0", "--listen-metrics-urls=http://127.0.0.1:0"];
  const [peer = ""] = await trackListeners(
    openPeerListeners(config(...flags), NO_TLS, SERVING, silentLogger),
  );
  const [metrics = ""] = await trackListeners(
    openMetricsListeners(config(...flags), NO_TLS, SERVING, silentLogger),
  );
  expect(await exchange(peer, GET)).toContain("h1 /a");
  expect(await exchange(metrics, GET)).toContain("h1 /a");
  expect(await exchange(metrics, PREFACE)).toBe("");
});

test("a failed TLS handshake is logged with etcd's message", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-listeners-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const lines: string[] = [];
  const logger = createLogger("warn", (line) => lines.push(line));
  const secure = buildNodeConfig(
    "--advertise-client-urls=http://127.0.0.1:1",
    "--auto-tls",
    "--peer-auto-tls",
    `--data-dir=${folder}`,
    "--listen-client-urls=https://127.0.0.1:0",
    "--listen-peer-urls=https://127.0.0.1:0",
  );
  const side = await openTlsSide("client", secure, silentLogger);
  const [client = ""] = await trackListeners(openClientListeners(secure, side, SERVING, logger));
  const [peer = ""] = await trackListeners(openPeerListeners(secure, side, SERVING, logger));
  expect(client).toMatch(/^https:/);
  await exchange(client, GET);
  await exchange(peer, GET);
  await expect.poll(() => lines, { interval: 5 }).toHaveLength(2);
  expect(lines[0]).toContain('"msg":"rejected connection on client endpoint"');
  expect(lines[1]).toContain('"msg":"rejected connection on peer endpoint"');
});

test("TLS settings that a plain http URL ignores log a warning", () => {
  const lines: string[] = [];
  const logger = createLogger("warn", (line) => lines.push((JSON.parse(line) as { msg: string }).msg));
  const { listenClientUrls } = config("--listen-client-urls=http://127.0.0.1:1,https://127.0.0.1:2");
  warnAboutIgnoredTls("client", listenClientUrls, { certificate: true, clientCertAuth: true }, logger);
  warnAboutIgnoredTls("peer", listenClientUrls, { certificate: false, clientCertAuth: true }, logger);
  expect(lines).toEqual([
    "scheme is http or unix while key and cert files are present; ignoring key and cert files",
    "scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth for this URL",
    "scheme is HTTP while --peer-client-cert-auth is enabled; ignoring client cert auth for this URL",
  ]);
});
