/** A member loses its disk. Every program then advises replacing it, and the steps that they link to keep the keys. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd35,
  etcd36,
  etcd37,
  type Found,
  QUORATE,
} from "#test/support/lab/binaries.ts";
import {
  DUPLICATE,
  etcdctl,
  listMemberNames,
  type Member,
  startAgain,
  startMember,
  waitUntilHealthy,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { buildMemberCommand, examine } from "#test/unit/cli/doctor/support.ts";

const GUIDE = ["bootstrap/members", "replace-a-failed-member"];
const REPLACE = `if the cluster is running, replace this member (see \`quorate docs ${GUIDE.join(" ")}\`); only `;

const toV2Flags = (url: string): string[] => [`--discovery=${url}`];
const toV3Flags = (url: string): string[] => {
  const { origin, pathname } = new URL(url);
  return [`--discovery-token=${pathname.slice(1)}`, `--discovery-endpoints=${origin}`];
};

const ROWS = selectRows<{ name: string; found: Found<EtcdBinaries>; toFlags: typeof toV2Flags }>(
  [
    { name: "etcd 3.5 with --discovery", found: etcd35, toFlags: toV2Flags },
    { name: "etcd 3.7 with --discovery-token", found: etcd37, toFlags: toV3Flags },
  ],
  [{ name: "etcd 3.6 with --discovery-token", found: etcd36, toFlags: toV3Flags }],
);

test.concurrent.for(ROWS)(
  "the advice replaces a wiped member, before and after its token is deleted: $name",
  async ({ found, toFlags }, context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await Quorate.start(lab);
    const url = await service.newToken();
    const flags = toFlags(url);
    const start = (name: string): Promise<Member> => startMember(lab, etcd, { name, flags });
    const [a, b, c] = await Promise.all([start("a"), start("b"), start("c")]);
    await waitUntilReady([a, b, c]);
    await etcdctl(lab, etcd, [a.clientUrl], "3", "put", "greeting", "hello");

    /** Wipes the member, and returns what etcd, `quorate node` and doctor say about its next start. */
    const wipe = async (member: Member, failure: RegExp) => {
      await member.program.stop();
      rmSync(member.dataDir, { recursive: true });
      const { program } = await startAgain(lab, etcd, member, { flags });
      await program.waitForOutput(failure);
      await program.stop("SIGKILL");
      const args = buildMemberCommand(member, ...flags).slice(1);
      rmSync(member.dataDir, { recursive: true, force: true });
      const doctor = await examine([], [etcd.etcd, ...args]);
      const node = await lab.run(QUORATE, ["node", ...args]);
      return { etcd: program.output, node: node.output, doctor: doctor[0] };
    };

    const whileAlive = await wipe(c, new RegExp(`${DUPLICATE.source}|has already joined.*\\n`));
    // With --discovery, etcd prints its own words instead of the service's.
    expect(whileAlive.etcd).toMatch(toFlags === toV3Flags ? /instead of its discovery flags/ : DUPLICATE);
    expect(whileAlive.node).toContain(REPLACE);
    expect(whileAlive.doctor?.code).toBe("member_lost_data");
    expect(whileAlive.doctor?.fix).toContain(REPLACE);
    const newC = await replaceAsGuided(lab, etcd, a, c, flags);

    await service.curl("--fail-with-body", "-XDELETE", url);
    const page = `${service.url}/docs/${GUIDE.join("#")}`;
    const serviceAdvice = `if the cluster is running, replace this member (see ${page}); only for a new cluster, get a new token`;
    expect(await service.curl(url)).toContain(serviceAdvice);
    expect(await service.curl("--fail-with-body", page)).toContain(`id="${GUIDE[1]}"`);
    const afterDeletion = await wipe(b, /this token was deleted.*\n/);
    expect(afterDeletion.etcd).toContain(serviceAdvice);
    expect(afterDeletion.node).toContain(serviceAdvice);
    expect(afterDeletion.doctor?.code).toBe("token_unknown");
    expect(afterDeletion.doctor?.fix).toContain(REPLACE);
    const [gone] = await examine([url]);
    const section = /`quorate docs (\S+) (\S+)`/.exec(gone?.fix ?? "")?.slice(1) ?? [];
    expect(await lab.ok(QUORATE, ["docs", ...section])).toMatch(/lost its data.*replace/s);

    // Somebody may still try a new token. Doctor must not tell them to move a healthy member's data away.
    for (const token of [url, await service.newToken()]) {
      const findings = await examine([], [etcd.etcd, ...buildMemberCommand(a, ...toFlags(token)).slice(1)]);
      expect(findings[0]?.code).toBe(token === url ? "token_unknown" : "data_dir_old");
      for (const { fix } of findings) expect(fix).not.toMatch(/`mv |aside/);
    }
    const newB = await replaceAsGuided(lab, etcd, a, b, flags);

    expect(await listMemberNames(lab, etcd, a)).toEqual(["a", "b", "c"]);
    // The two replacements now have the only copies of the key.
    await a.program.stop();
    await waitUntilHealthy([newB, newC]);
    for (const { clientUrl } of [newB, newC])
      expect(await etcdctl(lab, etcd, [clientUrl], "3", "get", "--print-value-only", "greeting")).toBe(
        "hello",
      );
  },
);

/** Takes the guide's four steps. The new member keeps each of its old flags that the guide does not name. */
async function replaceAsGuided(
  lab: Lab,
  etcd: EtcdBinaries,
  voter: Member,
  old: Member,
  oldFlags: readonly string[],
): Promise<Member> {
  const guide = await lab.ok(QUORATE, ["docs", ...GUIDE]);
  const run = (...args: string[]): Promise<string> =>
    etcdctl(lab, etcd, [voter.clientUrl], "3", "member", ...args);
  // etcd rejects a change within five seconds of a member's start, and a promotion until the learner has caught up.
  const repeat = (...args: string[]): Promise<string> =>
    eventually(`member ${args[0]} succeeds`, () => run(...args).catch(() => undefined));

  const [, oldId = ""] = new RegExp(`^(\\w+), started, ${old.name},`, "m").exec(await run("list")) ?? [];
  await repeat("remove", oldId);
  const added = await repeat("add", old.name, "--learner", `--peer-urls=${old.peerUrl}`);
  const printed = [...added.matchAll(/^ETCD_(INITIAL_CLUSTER\w*)="(.*)"$/gm)].map(
    ([, name = "", value]) => `--${name.toLowerCase().replaceAll("_", "-")}=${value}`,
  );
  const named: readonly string[] = guide.match(/--discovery[\w-]*/g) ?? [];
  const kept = oldFlags.filter((flag) => !named.includes(flag.replace(/=.*/, "")));
  rmSync(old.dataDir, { recursive: true, force: true });
  const member = await startAgain(lab, etcd, old, { flags: [...kept, ...printed] });
  await waitUntilReady([member]);
  await repeat("promote", /Member +(\w+) added/.exec(added)?.[1] ?? "");
  await waitUntilHealthy([member]);
  return member;
}
