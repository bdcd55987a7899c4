/** Compares our L4 gateway with etcd's, in front of an etcd, a quorate node and a dead endpoint. */
import { describe, expect, test } from "vitest";
import { both, type EtcdBinaries, etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import { etcdctl, startLoner } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { freePort } from "#test/support/ports.ts";

interface Gateway {
  readonly url: string;
  readonly program: Program;
}

const GATEWAY_READY = /ready to proxy client requests/;

function startGateway(lab: Lab, binaries: EtcdBinaries, port: number, flags: readonly string[]): Program {
  const { etcd, command = [] } = binaries;
  return lab.start("gateway", etcd, [
    ...command,
    "gateway",
    "start",
    `--listen-addr=127.0.0.1:${port}`,
    ...flags,
  ]);
}

async function readyGateway(
  lab: Lab,
  binaries: EtcdBinaries,
  endpoints: readonly string[],
): Promise<Gateway> {
  const port = await freePort();
  const flags = [`--endpoints=${endpoints.join(",")}`, "--retry-delay=100ms"];
  const program = startGateway(lab, binaries, port, flags);
  await program.says(GATEWAY_READY);
  return { url: `http://127.0.0.1:${port}`, program };
}

/** Returns the distinct log messages in order. etcd logs about systemd even when it runs without it. */
function texts({ output }: Program): ReadonlySet<string> {
  return new Set(
    output.split("\n").flatMap((line) => /"msg":"((?!.*init daemon)[^"]*)"/.exec(line)?.[1] ?? []),
  );
}

describe.concurrent.each([
  ["etcd's", etcd35],
  ["ours", quorateNode],
] as const)("the gateway: %s", (_name, kind) => {
  test("passes on whatever is spoken, and goes round who is down", async (context) => {
    const [lab, [etcd, gateway]] = openLab(context, both(etcd35, kind));
    const [, [node]] = openLab(context, both(quorateNode, quorateNode));
    const [real, ours, nobody] = [
      await startLoner(lab, etcd, "a"),
      await startLoner(lab, node, "b"),
      await freePort(),
    ];
    for (const member of [real, ours]) {
      const endpoints = [`127.0.0.1:${nobody}`, member.clientUrl];
      const { url, program } = await readyGateway(lab, gateway, endpoints);
      expect(await etcdctl(lab, etcd, [url], "3", "put", "k", member.name)).toBe("OK");
      expect(await etcdctl(lab, etcd, [url], "3", "get", "k")).toBe(`k\n${member.name}`);
      expect(await etcdctl(lab, etcd, [member.clientUrl], "3", "get", "k")).toBe(`k\n${member.name}`);
      const { etcdserver } = (await (await fetch(`${url}/version`)).json()) as { etcdserver: string };
      expect(etcdserver).toMatch(/^3\.5\./);
      await program.says(/"failed to activate endpoint \(stay inactive for another interval\)"/);
      expect([...texts(program)]).toEqual([
        "Running: ",
        "ready to proxy client requests",
        "deactivated endpoint",
        "failed to activate endpoint (stay inactive for another interval)",
      ]);
      await program.stop();
    }
  });

  test("refuses to be its own endpoint", async (context) => {
    const [lab, binaries] = openLab(context, kind);
    const port = await freePort();
    const program = startGateway(lab, binaries, port, [`--endpoints=127.0.0.1:${port}`]);
    expect(await program.ends()).toEqual({ code: 1, signal: null });
    expect(program.output).toContain(
      `SRV or endpoint (127.0.0.1:${port}->127.0.0.1:${port}) should not resolve to the gateway listen addr (127.0.0.1:${port})`,
    );
  });
});
