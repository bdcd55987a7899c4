/** A real agent's port in front of a fake agent, and other test servers. All of them close when the test ends. */
import { once } from "node:events";
import type { AddressInfo, Server, Socket } from "node:net";
import { onTestFinished, vi } from "vitest";
import { AgentPort } from "#agent/api/agent-port.ts";
import { toMemberSettings } from "#agent/member/settings/agent-settings.ts";
import type { AgentApi } from "#agent/rules/agent-api.ts";
import { addChecksum } from "#discovery-api/signed/secret-checksum.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import type { Problem } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Issued } from "#test/support/certificates.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { STATUS } from "./samples.ts";

export const KEY = new TokenKey(addChecksum("1".repeat(64)));
export const OTHER_KEY = new TokenKey(addChecksum("2".repeat(64)));

interface TestPortOptions {
  /** etcd's flags. */
  readonly flags?: readonly string[];
  readonly dataDir?: string;
  readonly agentPort?: number | "default";
  readonly openKey?: () => TokenKey;
}

export async function openTestPort(options: TestPortOptions = {}) {
  const {
    flags = [],
    dataDir = createTemporaryFolder(),
    agentPort = await getFreePort(),
    openKey = () => KEY,
  } = options;
  const api = {
    status: vi.fn<AgentApi["status"]>().mockResolvedValue(STATUS),
    inspect: vi.fn<AgentApi["inspect"]>().mockResolvedValue(STATUS),
    backUp: vi.fn<AgentApi["backUp"]>(),
    previewLeases: vi.fn<AgentApi["previewLeases"]>(),
    restorePrefix: vi.fn<AgentApi["restorePrefix"]>(),
    discardPrefix: vi.fn<AgentApi["discardPrefix"]>().mockResolvedValue(),
    restart: vi.fn<AgentApi["restart"]>(),
    callBack: vi.fn<AgentApi["callBack"]>(() => Promise.resolve({})),
    greet: vi.fn<AgentApi["greet"]>((greeting) => Promise.resolve(greeting)),
    freeze: vi.fn<AgentApi["freeze"]>().mockResolvedValue(),
    recover: vi.fn<AgentApi["recover"]>().mockResolvedValue(),
  };
  const settings = {
    member: toMemberSettings(buildNodeConfig(`--data-dir=${dataDir}`, ...flags)),
    agentPort: agentPort === "default" ? undefined : agentPort,
    token: { name: KEY.token },
  };
  const port = new AgentPort({ settings, openKey, logger: silentLogger });
  const faults: (Problem | undefined)[] = [];
  onTestFinished(() => port.close());
  await port.open(api, (fault) => void faults.push(fault));
  return { port, api, faults, dataDir, address: `127.0.0.1:${port.port}` };
}

export function toPeerFlags(caFile: string, { certFile, keyFile }: Issued): string[] {
  return [
    "--listen-peer-urls=https://127.0.0.1:2380",
    `--peer-trusted-ca-file=${caFile}`,
    `--peer-cert-file=${certFile}`,
    `--peer-key-file=${keyFile}`,
  ];
}

/** Listens on a free port, and returns `HOST:PORT`. */
export async function listenUntilTestEnds(server: Server): Promise<string> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => undefined)));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/**
 * Advances the fake clock until the promise settles, and lets I/O happen in between.
 * @throws if the promise is still pending after a minute of fake time.
 */
export async function advanceUntil<T>(promise: Promise<T>): Promise<T> {
  const settled = Promise.allSettled([promise]);
  for (let ms = 0; ms < 60_000; ms += 50) {
    if (await Promise.race([settled, new Promise((resolve) => setImmediate(resolve))])) return promise;
    vi.advanceTimersByTime(50);
  }
  throw new Error("still waiting after a minute");
}
