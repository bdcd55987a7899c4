import { execFile } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, linkSync, mkdirSync, readFileSync, renameSync, statSync } from "node:fs";
import { request } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { AgentClient } from "#agent/api/agent-client.ts";
import { getSocketPath } from "#agent/api/port-record.ts";
import { openOperatorTls, type PeerFiles } from "#agent/api/port-tls.ts";
import { SIGNATURE_HEADER, Signer } from "#agent/api/signer.ts";
import { type AgentApi, NoAnswerError } from "#agent/rules/agent-api.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { waitForResponse } from "#net/client/http-request.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { findProgram, requireFound } from "#test/support/lab/binaries.ts";
import { getFreePort } from "#test/support/ports.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { ATTEMPT, GREETING, ORDER, QUERY, STATUS } from "./samples.ts";
import { advanceUntil, KEY, listenUntilTestEnds, OTHER_KEY, openTestPort, toPeerFlags } from "./test-port.ts";

const FREEZE = { method: "POST", path: "/v1/freeze" };

function call(
  address: string,
  files?: PeerFiles,
  key = KEY,
  signal = new AbortController().signal,
): AgentApi {
  const client = new AgentClient({
    openKey: () => key,
    openTls: () => openOperatorTls(files, key, silentLogger),
  });
  onTestFinished(() => client.close());
  return client.connect(address, signal);
}

async function readFailure(result: Promise<unknown>): Promise<string> {
  const error = await result.catch((caught: unknown) => caught);
  return error instanceof NoAnswerError ? `${error.failure.type}: ${error.failure.text}` : String(error);
}

/** Forwards connections, until `pause` makes it look like a stopped process. */
async function openForwarder(port = 0) {
  const sockets: Socket[] = [];
  let isPaused = false;
  const server = createServer((socket) => {
    sockets.push(socket);
    if (isPaused) return;
    const onward = connect(port, "127.0.0.1").on("error", () => socket.destroy());
    socket
      .on("close", () => onward.destroy())
      .pipe(onward)
      .pipe(socket);
  });
  const pause = (): void => {
    isPaused = true;
    for (const socket of sockets) socket.unpipe();
  };
  return { address: await listenUntilTestEnds(server), sockets, pause };
}

async function openRawConnection(port = 0) {
  const tls = await openOperatorTls(undefined, KEY, silentLogger);
  const socket = connectTls({ host: "127.0.0.1", port, ...tls.options() });
  onTestFinished(() => void socket.destroy());
  await once(socket, "secureConnect");
  const post = async (signature: string, body: string, more = {}): Promise<number | undefined> => {
    const headers = { connection: "keep-alive", [SIGNATURE_HEADER]: signature, ...more };
    const response = await waitForResponse(
      request({ ...FREEZE, headers, createConnection: () => socket }).end(body),
    );
    await text(response);
    return response.statusCode;
  };
  return { signer: new Signer(KEY, socket), post };
}

describe("an agent's client", () => {
  it("makes every call over one connection", async () => {
    const { port, api } = await openTestPort();
    const { address, sockets } = await openForwarder(port.port);
    const agent = call(address);
    expect(await agent.greet(GREETING)).toEqual(GREETING);
    expect(await agent.status()).toEqual(STATUS);
    expect(await agent.inspect(QUERY)).toEqual(STATUS);
    await agent.freeze(ATTEMPT);
    await agent.recover(ORDER);
    expect([api.inspect, api.freeze, api.recover].map(({ mock }) => mock.calls)).toEqual([
      [[QUERY]],
      [[ATTEMPT]],
      [[ORDER]],
    ]);
    expect(sockets).toHaveLength(1);
  });

  it("passes on a request to call back or to take a backup, and returns the result", async () => {
    const { address, api } = await openTestPort();
    const caller = { ...GREETING.from, instance: STATUS.instance };
    const [backup] = STATUS.backups?.found ?? [];
    api.callBack.mockResolvedValue({ peerFailure: "refused" });
    api.backUp.mockResolvedValue(must(backup, () => "the sample has no backup"));
    expect(await call(address).callBack(caller)).toEqual({ peerFailure: "refused" });
    expect(await call(address).backUp({ taken: [] })).toEqual(backup);
    expect([api.callBack, api.backUp].map(({ mock }) => mock.calls)).toEqual([[[caller]], [[{ taken: [] }]]]);
  });

  it("connects again if its idle connection has broken", async () => {
    const { address, sockets } = await openForwarder((await openTestPort()).port.port);
    const agent = call(address);
    await agent.status();
    sockets[0]?.destroy();
    expect(await agent.greet(GREETING)).toEqual(GREETING);
  });

  it("has to show its certificate again after five minutes", async () => {
    const { address, sockets } = await openForwarder((await openTestPort()).port.port);
    const agent = call(address);
    await agent.status();
    const now = performance.now.bind(performance);
    const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 301_000);
    onTestFinished(() => clock.mockRestore());
    await agent.status();
    await agent.status();
    expect(sockets).toHaveLength(2);
  });

  it("throws the agent's own errors, but does not learn the details of a bug", async () => {
    const { address, api } = await openTestPort();
    const agent = call(address);
    for (const Kind of [RefusedError, EnvironmentError]) {
      api.freeze.mockRejectedValue(new Kind("disk_full", "a; b", { advice: "c" }));
      await expect(agent.freeze(ATTEMPT)).rejects.toMatchObject({
        name: Kind.name,
        code: "disk_full",
        problem: "a; b",
        advice: "c",
      });
    }
    api.freeze.mockRejectedValue(new TypeError("private"));
    await expect(agent.freeze(ATTEMPT)).rejects.toMatchObject({
      code: "agent_failed",
      message: expect.not.stringContaining("private"),
    });
  });

  it("names the invalid field of a request or of an answer", async () => {
    const { address, api } = await openTestPort();
    await expect(call(address).freeze({ ...ATTEMPT, generation: -1 })).rejects.toThrow("invalid generation");
    api.status.mockResolvedValue({ ...STATUS, time: 1e18 });
    expect(await readFailure(call(address).status())).toBe("error: its answer has an invalid time");
  });

  it("tells a closed port from another program and from another token's agent", async () => {
    const ssh = await listenUntilTestEnds(createServer((socket) => socket.write("SSH-2.0-OpenSSH\r\n")));
    const { address } = await openTestPort();
    expect(await readFailure(call(`127.0.0.1:${await getFreePort()}`).status())).toMatch(/^refused/);
    expect(await readFailure(call(ssh).status())).toMatch(/^foreign: another program/);
    expect(await readFailure(call(address, undefined, OTHER_KEY).status())).toMatch(
      /^foreign: .*another join URL/,
    );
  });

  it("gives up an inspection when the agent is paused", async () => {
    const { port, api } = await openTestPort();
    const { address, pause } = await openForwarder(port.port);
    const arrived = Promise.withResolvers<void>();
    const answer = Promise.withResolvers<typeof STATUS>();
    api.inspect.mockImplementation(() => {
      arrived.resolve();
      return answer.promise;
    });
    vi.useFakeTimers({
      toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"],
      shouldAdvanceTime: true,
    });
    onTestFinished(() => void vi.useRealTimers());
    const failure = readFailure(call(address).inspect(QUERY));
    await arrived.promise;
    pause();
    expect(await advanceUntil(failure)).toBe("timeout: timed out");
    answer.resolve(STATUS);
  });

  it("rejects with the signal's reason when a call is canceled", async () => {
    const { address, api } = await openTestPort();
    const controller = new AbortController();
    const reason = new Error("stopping");
    api.freeze.mockImplementation(() => Promise.resolve(controller.abort(reason)));
    await expect(call(address, undefined, KEY, controller.signal).freeze(ATTEMPT)).rejects.toBe(reason);
  });
});

describe("the agent's port", () => {
  it("accepts a signature only for its own connection, direction, path and body", async () => {
    const { port, api } = await openTestPort();
    const { signer, post } = await openRawConnection(port.port);
    const body = JSON.stringify(ATTEMPT);
    const signature = signer.sign(FREEZE, body);
    expect(await (await openRawConnection(port.port)).post(signature, body)).toBe(403);
    expect(await post(signer.sign({ ...FREEZE, status: 200 }, body), body)).toBe(403);
    expect(await post(signer.sign({ ...FREEZE, path: "/v1/greet" }, body), body)).toBe(403);
    expect(await post(signature, JSON.stringify({ ...ATTEMPT, generation: 4 }))).toBe(403);
    expect(api.freeze).not.toHaveBeenCalled();
    expect(await post(signature, body)).toBe(200);
  });

  it("rejects a body that is not JSON, and does not wait for a huge one", async () => {
    const { signer, post } = await openRawConnection((await openTestPort()).port.port);
    expect(await post(signer.sign(FREEZE, "{"), "{")).toBe(400);
    expect(await post(signer.sign(FREEZE, ""), "", { "content-length": 1e9 })).toBe(400);
  });

  it("keeps answering while an unauthenticated client holds more connections than the limit", async () => {
    const { port, address } = await openTestPort();
    const idle = Array.from({ length: 300 }, () =>
      connect(port.port ?? 0, "127.0.0.1").on("error", () => undefined),
    );
    onTestFinished(() => idle.forEach((socket) => void socket.destroy()));
    await Promise.any(idle.map((socket) => once(socket, "close")));
    expect(await call(address).status()).toEqual(STATUS);
  });

  it("takes a free port if the default is in use, and keeps it after a restart if the machine has joined", async () => {
    const first = await openTestPort({ agentPort: "default" });
    const second = await openTestPort({ agentPort: "default" });
    expect(second.address).not.toBe(first.address);
    await Promise.all([first.port.close(), second.port.close()]);
    mkdirSync(join(second.dataDir, "member"));
    const again = await openTestPort({ agentPort: "default", dataDir: second.dataDir });
    expect(again.address).toBe(second.address);
    expect([...second.faults, ...again.faults]).toEqual([]);
  });

  it("reports a wrong secret and a busy --agent-port, and opens once both are corrected", async () => {
    const agentPort = await getFreePort();
    const holder = await openTestPort({ agentPort });
    const openKey = vi
      .fn<() => typeof KEY>(() => KEY)
      .mockImplementationOnce(() => {
        throw new RefusedError("bad_secret", "wrong secret");
      });
    stopClock("setTimeout", "clearTimeout");
    const { port, faults } = await openTestPort({ agentPort, openKey });
    vi.advanceTimersByTime(2000);
    await expect
      .poll(() => faults)
      .toMatchObject([{ problem: "wrong secret" }, { problem: expect.stringContaining("in use") }]);
    expect(port.port).toBeUndefined();
    await holder.port.close();
    vi.advanceTimersByTime(2000);
    await expect.poll(() => faults.slice(2)).toEqual([undefined]);
    expect(port.port).toBe(agentPort);
  });
});

describe("the agent's local socket", () => {
  it("works without certificates, while the port stays closed instead of using the derived CA", async () => {
    const flags = toPeerFlags("/missing/ca.pem", { certFile: "/missing/a.pem", keyFile: "/missing/a.key" });
    const { port, faults, dataDir } = await openTestPort({ flags });
    expect(faults[0]?.problem).toContain("/missing/");
    expect(port.port).toBeUndefined();
    expect(await call(getSocketPath(dataDir)).greet(GREETING)).toEqual(GREETING);
    expect(statSync(join(dataDir, "agent")).mode & 0o777).toBe(0o700);
  });

  it("gets no order from a command that has another join URL", async () => {
    const { api, dataDir } = await openTestPort();
    expect(await readFailure(call(getSocketPath(dataDir), undefined, OTHER_KEY).freeze(ATTEMPT))).toMatch(
      /^foreign/,
    );
    expect(api.freeze).not.toHaveBeenCalled();
  });

  it.skipIf(process.platform !== "linux")("replaces a stale socket, even at a very long path", async () => {
    const dataDir = join(createTemporaryFolder(), "x".repeat(150));
    const path = getSocketPath(dataDir);
    const { port } = await openTestPort({ dataDir });
    linkSync(path, `${path}.kept`);
    await port.close();
    renameSync(`${path}.kept`, path);
    expect(await readFailure(call(path).status())).toMatch(/^refused/);
    await openTestPort({ dataDir });
    expect(await call(path).status()).toEqual(STATUS);
  });
});

describe("the port of a cluster with its own peer CA", () => {
  function createCa() {
    const ca = makeAuthority();
    const issue = (name: string, days?: number) => ({ ...ca.issue(name, days), caFile: ca.caFile });
    const peer = issue("peer");
    const pems = {
      cert: readFileSync(peer.certFile),
      key: readFileSync(peer.keyFile),
      ca: readFileSync(ca.caFile),
    };
    return { ...ca, issue, peer, pems, flags: toPeerFlags(ca.caFile, peer) };
  }

  it("takes orders only with both the secret and a certificate that the member would accept", async () => {
    const { caFile, issue, revoke, peer, flags } = createCa();
    const revoked = issue("revoked");
    const limits = [`--peer-crl-file=${revoke(revoked).der}`, "--peer-cert-allowed-cn=peer,revoked,expired"];
    const { address, api } = await openTestPort({ flags: [...flags, ...limits] });
    const freeze = (files?: PeerFiles, key = KEY) => readFailure(call(address, files, key).freeze(ATTEMPT));
    expect(await freeze()).toMatch(/^certificate: its certificate comes from a CA/);
    expect(await freeze({ ...createCa().peer, caFile })).toMatch(/^certificate: it does not trust the CA/);
    expect(await freeze(revoked)).toBe("certificate: it rejects our certificate");
    expect(await freeze(issue("application"))).toBe("certificate: it rejects our certificate");
    expect(await freeze(issue("expired", -1))).toMatch(/^certificate: it rejects our certificate as expired/);
    expect(await freeze(peer, OTHER_KEY)).toMatch(/^foreign/);
    expect(api.freeze).not.toHaveBeenCalled();
    await call(address, peer).freeze(ATTEMPT);
    expect(api.freeze).toHaveBeenCalledOnce();
  });

  it("rejects a derived certificate from a caller that has the secret and ignores the port's certificate", async () => {
    const { address } = await openTestPort({ flags: createCa().flags });
    const tls = await openOperatorTls(undefined, KEY, silentLogger);
    const socket = connectTls({
      ...tls.options(),
      host: "127.0.0.1",
      port: Number(address.split(":")[1]),
      rejectUnauthorized: false,
    });
    await expect(text(socket)).rejects.toThrow("unknown ca");
  });

  it("shows curl the status only with a certificate, and takes no order from it", async (context) => {
    requireFound(context, findProgram("curl"));
    const { caFile, peer, flags } = createCa();
    const { address, api } = await openTestPort({ flags });
    const curl = (path: string, ...args: string[]) =>
      new Promise<string>((resolve) => {
        execFile(
          "curl",
          ["--noproxy", "*", "--cacert", caFile, ...args, `https://${address}/v1/${path}`],
          (_error, stdout) => resolve(stdout),
        );
      });
    const certificate = ["--cert", peer.certFile, "--key", peer.keyFile];
    expect(await curl("status")).toBe("");
    expect(await curl("status", "--tls-max", "1.2")).toBe("");
    expect(JSON.parse(await curl("status", ...certificate))).toEqual(STATUS);
    for (const path of ["inspect", "greet", "freeze", "recover"])
      expect(await curl(path, ...certificate, "--data", JSON.stringify(ATTEMPT))).toContain("bad_signature");
    expect(api.freeze).not.toHaveBeenCalled();
  });

  it("is not believed with an expired or a revoked certificate, and picks up a renewed one", async () => {
    const { caFile, issue, revoke, peer } = createCa();
    const served = issue("served", -1);
    const { address } = await openTestPort({ flags: toPeerFlags(caFile, served) });
    expect(await readFailure(call(address, peer).status())).toBe("certificate: its certificate has expired");
    copyFileSync(peer.certFile, served.certFile);
    copyFileSync(peer.keyFile, served.keyFile);
    expect(await call(address, peer).status()).toEqual(STATUS);
    expect(await readFailure(call(address, { ...peer, crlFile: revoke(peer).der }).status())).toMatch(
      /^certificate: .*revoked/,
    );
  });

  it("cannot be imitated by an application with a certificate, which never sees an order", async () => {
    const { peer, pems } = createCa();
    const methods: unknown[] = [];
    const application = createHttpsServer(pems, ({ method, headers }, response) => {
      methods.push(method);
      response.setHeader(SIGNATURE_HEADER, String(headers[SIGNATURE_HEADER])).end();
    });
    const agent = call(await listenUntilTestEnds(application), peer);
    expect(await readFailure(agent.status())).toMatch(/^foreign/);
    expect(await readFailure(agent.recover(ORDER))).toMatch(/^foreign/);
    expect(methods).toEqual(["GET", "GET"]);
  });

  it.for(["TLS1.2", "TLS1.3"])(
    "answers over %s, but not through a relay that has a certificate",
    async (version) => {
      const { peer, pems, flags } = createCa();
      const { address, port } = await openTestPort({ flags: [...flags, `--tls-max-version=${version}`] });
      const relay = createTlsServer(pems, (socket) => {
        const onward = connectTls({ ...pems, host: "127.0.0.1", port: port.port }).on(
          "error",
          () => undefined,
        );
        socket
          .on("error", () => undefined)
          .pipe(onward)
          .pipe(socket);
      });
      expect(await port.network.connect(address, new AbortController().signal).greet(GREETING)).toEqual(
        GREETING,
      );
      expect(await readFailure(call(await listenUntilTestEnds(relay), peer).status())).toMatch(/^foreign/);
    },
  );
});
