/** Tests the memory guard in a real service with 512 MiB of memory and a heap of 256 MiB. */
import { Agent, get } from "node:http";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { nothing } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { HoldingClient } from "./client.ts";
import { createToken, createWatch, encodeWatch, repeatParameters } from "./kinds.ts";
import { startService } from "./servers.ts";

const MEMBER = { "x-forwarded-for": "192.0.2.1" };
const ATTACKER = { "x-forwarded-for": "198.51.100.1" };
const LEAKED_MIB = 700;

async function serve(context: TestContext) {
  const [lab] = openLab(context, nothing);
  const nodeFlags = ["--max-old-space-size=256", "--import", join(import.meta.dirname, "planted-leak.ts")];
  const server = await startService(lab, { memoryMib: 512, nodeFlags });
  const members = new HoldingClient(server);
  const token = await createToken(members);
  for (let n = 0; n < 20; n++)
    await members.sendHttp1({ path: `${token}?wait=true`, headers: MEMBER }, "HTTP/1.1 200");
  const countResets = (of: string) => members.readMetric(`quorate_memory_guard_resets_total{of="${of}"}`);
  return { server, members, countResets };
}

/** Leaks at most 200 MiB a second, on one connection for each network. It reconnects after a reset. */
async function leak(port: number, kind: string, networks: number): Promise<void> {
  const agents = Array.from({ length: networks }, () => new Agent({ keepAlive: true }));
  onTestFinished(() => {
    for (const agent of agents) agent.destroy();
  });
  for (let n = 0; n < LEAKED_MIB; n++) {
    const network = n % networks;
    const headers = { "x-leak": kind, "x-forwarded-for": `198.18.${network}.1` };
    const request = { host: "127.0.0.1", port, path: "/version", agent: agents[network], headers };
    await new Promise((resolve) => {
      get(request, (response) => response.resume())
        .on("error", resolve)
        .on("close", resolve);
    });
    await pause(5);
  }
}

test.for(["heap", "Buffers"])(
  "a network that leaks %s is reset, and members keep waiting",
  async (kind, context) => {
    const { server, members, countResets } = await serve(context);
    await leak(server.port, kind, 1);
    expect(await countResets("network")).toBeGreaterThan(1);
    expect(members.countClosed()).toBe(0);
  },
);

test.for(["heap", "Buffers"])("the service survives a leak of %s from 50 networks", async (kind, context) => {
  const { server, countResets } = await serve(context);
  await leak(server.port, kind, 50);
  expect(await countResets("all")).toBeGreaterThan(0);
});

const FILLERS: Readonly<Record<string, (client: HoldingClient, token: string) => Promise<unknown>>> = {
  "long polls": (client, token) =>
    client.sendHttp1({ path: `${token}?wait=true`, headers: ATTACKER }, "HTTP/1.1 200"),
  "padded long polls over HTTP/2": (client, token) =>
    client.sendHttp2({ path: `${token}?wait=true${repeatParameters(990)}`, headers: ATTACKER }),
  watches: (client, token) => createWatch(client, encodeWatch(`/_etcd/registry${token}/members/`), ATTACKER),
};

test.for(Object.entries(FILLERS))(
  "a budget that is full of %s does not trigger the guard",
  async ([, hold], context) => {
    const { server, members, countResets } = await serve(context);
    const attacker = new HoldingClient(server);
    while ((await members.readMetric("quorate_memory_evictions_total")) < 100) {
      const token = await createToken(attacker);
      for (let n = 0; n < 200; n++) await hold(attacker, token);
    }
    expect(await countResets("network")).toBe(0);
    expect(members.countClosed()).toBe(0);
  },
);
