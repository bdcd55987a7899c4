/** A founder is killed while it waits, and the token completes without it. It is told how to start, but a wiped one is not. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  etcd36,
  etcd37,
  type Found,
  QUORATE,
} from "#test/support/lab/binaries.ts";
import {
  DUPLICATE,
  etcdctl,
  type Member,
  startAgain,
  startMember,
  WAITING,
  waitUntilHealthy,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { buildMemberCommand, examine } from "#test/unit/cli/doctor/support.ts";

const COMMAND = /--initial-cluster \S+ --initial-cluster-token \S+ --initial-cluster-state new/;

const ROWS = selectRows<{ name: string; found: Found<EtcdBinaries>; isV3: boolean; hasQuorum: boolean }>(
  [
    { name: "etcd 3.5 over v2, without a quorum", found: etcd35, isV3: false, hasQuorum: false },
    { name: "etcd 3.7 over v3, with a quorum", found: etcd37, isV3: true, hasQuorum: true },
  ],
  [
    { name: "etcd 3.4 over v2, with a quorum", found: etcd34, isV3: false, hasQuorum: true },
    { name: "etcd 3.6 over v3, without a quorum", found: etcd36, isV3: true, hasQuorum: false },
  ],
);

test.concurrent.for(ROWS)(
  "a founder that was down when its token completed joins with the flags that it is told: $name",
  async ({ found, isV3, hasQuorum }, context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await Quorate.start(lab);
    const url = await service.newToken();
    const token = new URL(url).pathname.slice(1);
    const flags = isV3
      ? [`--discovery-token=${token}`, `--discovery-endpoints=${service.url}`]
      : [`--discovery=${url}`];
    const start = (name: string): Promise<Member> => startMember(lab, etcd, { name, flags });
    const late = await start("late");
    await late.program.waitForOutput(WAITING);
    await late.program.stop("SIGKILL");
    const [a, b] = await Promise.all([start("a"), start("b")]);
    await waitUntilReady([a, b]);
    await etcdctl(lab, etcd, [a.clientUrl], "3", "put", "greeting", "hello");
    const degraded = { observed: { state: "degraded" } };
    await context.expect.poll(() => service.status(url), { timeout: 30_000 }).toMatchObject(degraded);
    if (!hasQuorum) await b.program.stop("SIGKILL");

    /** Returns what etcd, the token's status, doctor and `quorate node` say about the member's start without data. */
    const collectAdvice = async (failure: RegExp): Promise<string[]> => {
      const { program } = await startAgain(lab, etcd, late, { flags });
      await program.waitForOutput(failure);
      await program.stop("SIGKILL");
      rmSync(late.dataDir, { recursive: true, force: true });
      const { warnings } = await service.status(url);
      const args = buildMemberCommand(late, ...flags).slice(1);
      const findings = await examine([], [etcd.etcd, ...args]);
      const node = await lab.run(QUORATE, ["node", ...args]);
      rmSync(late.dataDir, { recursive: true, force: true });
      const texts = [program.output, warnings.join("\n"), findings[0]?.fix ?? "", node.output];
      return texts.map((text) => COMMAND.exec(text)?.[0] ?? "none");
    };

    const [command = "", ...others] = await collectAdvice(/was down when its token completed,.*\n/);
    expect(others).toEqual([command, command, command]);
    const early = await examine([url]);
    expect(early.filter(({ what }) => what.includes(command))).toHaveLength(1);
    expect(early.map(({ fix }) => fix).join()).not.toMatch(/added with|member remove|correct that/);
    const joined = await startAgain(lab, etcd, late, { flags: command.split(" ") });
    await waitUntilHealthy([joined]);
    const read = await etcdctl(lab, etcd, [joined.clientUrl], "3", "get", "--print-value-only", "greeting");
    expect(read).toBe("hello");

    await joined.program.waitForOutput(/published/);
    await eventually(
      "a lists its client URL",
      async () =>
        (await (await fetch(`${a.peerUrl}/members`)).text()).includes(joined.clientUrl) || undefined,
    );
    expect((await examine([url])).map(({ code }) => code)).not.toContain("registration_refused");
    await joined.program.stop("SIGKILL");
    rmSync(late.dataDir, { recursive: true });
    const afterWipe = await collectAdvice(new RegExp(`${DUPLICATE.source}|has already joined.*\\n`));
    expect(afterWipe).toEqual(["none", "none", "none", "none"]);
    expect(service.program.output).not.toContain(token);
  },
);
