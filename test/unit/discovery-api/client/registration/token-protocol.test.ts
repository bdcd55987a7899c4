import { once } from "node:events";
import { request as ask, createServer } from "node:http";
import { connect } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  bootstrapWithToken,
  type RegistrationMark,
} from "#discovery-api/client/registration/token-protocol.ts";
import { createV2Protocol } from "#discovery-api/client/v2/protocol.ts";
import type { LogEntry } from "#lib/log/log-entry.ts";
import { createLoggerWithSink } from "#lib/log/logger.ts";
import { createRecordingLogger } from "#test/unit/node/bootstrap/support.ts";
import { startTokenService } from "../token-service.ts";

const NEVER = new AbortController().signal;

function mark(there = false): RegistrationMark & { readonly calls: string[] } {
  const calls: string[] = [];
  return {
    calls,
    exists: () => there,
    put: () => void calls.push("put"),
  };
}

async function register(tokenUrl: string, name: string, proxy = "", registration = mark()) {
  const { logger, lines } = createRecordingLogger();
  const peerUrls = [`http://${name}:2380`];
  const cluster = await bootstrapWithToken(
    createV2Protocol(tokenUrl, proxy),
    { name, peerUrls },
    { mark: registration, logger, signal: NEVER },
  );
  return { cluster, lines, calls: registration.calls };
}

describe("members that bootstrap with a v2 token", () => {
  test("find each other and log their progress with etcd's messages", async () => {
    const service = await startTokenService(2);
    const [a, b] = await Promise.all([register(service.tokenUrl, "a"), register(service.tokenUrl, "b")]);
    expect(a.cluster.text).toBe(b.cluster.text);
    expect([...a.cluster.members.keys()].toSorted()).toEqual(["a", "b"]);
    expect(a.calls).toEqual(["put"]);
    const messages = a.lines.map(({ msg }) => msg);
    expect(messages).toContain("found self from discovery server");
    expect(messages).toContain("found peer from discovery server");
    expect(messages.at(-1)).toBe("found all needed peers from discovery server");
    expect(JSON.stringify([...a.lines, ...b.lines])).toContain(
      "found peers from discovery server; waiting for more",
    );
  });

  test("are rejected, and get no registration mark, if they registered before and lost their data", async () => {
    const service = await startTokenService(2);
    service.register("a");
    const registration = mark();
    await expect(register(service.tokenUrl, "a", "", registration)).rejects.toThrow(
      "discovery: found duplicate id",
    );
    expect(registration.calls).toEqual([]);
  });

  test("resume after a restart if they have a registration mark", async () => {
    const service = await startTokenService(2);
    service.register("a");
    service.register("b");
    const { cluster } = await register(service.tokenUrl, "a", "", mark(true));
    expect(cluster.text).toBe("a=http://a:2380,b=http://b:2380");
  });

  test("log an unreachable service and the next retry", async () => {
    const controller = new AbortController();
    const lines: LogEntry[] = [];
    const logger = createLoggerWithSink("debug", (entry) => {
      lines.push(entry);
      if (entry.level === "info") controller.abort();
    });
    const service = await startTokenService(1);
    await service.close();
    const waiting = bootstrapWithToken(
      createV2Protocol(service.tokenUrl, ""),
      { name: "a", peerUrls: ["http://a:2380"] },
      {
        mark: mark(),
        logger,
        signal: controller.signal,
      },
    );
    await expect(waiting).rejects.toThrow(/abort/i);
    expect(lines).toMatchObject([
      {
        msg: "failed to connect to discovery service",
        error: expect.stringContaining("connection refused") as string,
      },
      { msg: "retry connecting to discovery service", url: service.tokenUrl },
    ]);
  });
});

test("a v2 discovery observer gets the cluster from the service without registering", async () => {
  const service = await startTokenService(1);
  const observed = bootstrapWithToken(
    createV2Protocol(service.tokenUrl, "", "observer"),
    { name: "", peerUrls: [] },
    { mark: mark(), logger: createRecordingLogger().logger, signal: NEVER },
  );
  service.register("a");
  expect((await observed).text).toBe("a=http://a:2380");
  expect(service.names()).toEqual(["a"]);
});

describe("--discovery-proxy", () => {
  /** Starts a proxy that forwards absolute-form requests, as Go sends them, and records them. */
  async function startProxy() {
    const seen: string[] = [];
    const server = createServer((incoming, outgoing) => {
      seen.push(`${incoming.method} ${incoming.headers["proxy-authorization"] ?? "-"}`);
      const url = new URL(incoming.url ?? "");
      const forwarded = ask(
        url,
        { method: incoming.method ?? "GET", headers: incoming.headers },
        (answer) => {
          outgoing.writeHead(answer.statusCode ?? 502, answer.headers);
          answer.pipe(outgoing);
        },
      );
      incoming.pipe(forwarded);
    });
    server.on("connect", (incoming, socket) => {
      seen.push(`CONNECT ${incoming.url}`);
      const target = new URL(`http://${incoming.url}`);
      const through = connect(Number(target.port), target.hostname, () =>
        socket.write("HTTP/1.1 200 OK\r\n\r\n"),
      );
      through.pipe(socket).pipe(through);
    });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    onTestFinished(() => {
      server.closeAllConnections();
      server.close();
    });
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error("no port");
    return { at: `127.0.0.1:${address.port}`, seen };
  }

  test("sends absolute URLs and credentials, needs no scheme, and keeps the password out of the log", async () => {
    const service = await startTokenService(1);
    const proxy = await startProxy();
    const { cluster, lines } = await register(service.tokenUrl, "a", `http://me:secret@${proxy.at}`);
    expect(cluster.text).toBe("a=http://a:2380");
    const basic = `Basic ${Buffer.from("me:secret").toString("base64")}`;
    expect(new Set(proxy.seen)).toEqual(new Set([`GET ${basic}`, `PUT ${basic}`]));
    expect(JSON.stringify(lines)).not.toContain("secret");
    const other = await startTokenService(1);
    await register(other.tokenUrl, "b", proxy.at);
    expect(proxy.seen.at(-1)).toBe("GET -");
  });

  test.each(["http://", "a b", "://"])("rejects the address %j", async (text) => {
    await expect(register("http://127.0.0.1:1/t", "a", text)).rejects.toThrow(
      /^invalid proxy address .*--discovery-proxy/,
    );
  });
});
