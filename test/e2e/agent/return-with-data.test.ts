/** One member of real etcd returns with its disk: at a new address, as a copy, and after its removal. */
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { etcdctl, startMember, waitUntilHealthy, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { waitForReport, withAgent } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const flags = ["--strict-reconfig-check=false"];

test("a member updates its own peer URL, refuses to run twice, and after its removal joins only with --rejoin", async (context) => {
  const [lab, plain] = openLab(context, etcd35);
  const joinUrl = await (await Quorate.start(lab)).newSignedToken(2);
  const etcd = withAgent(plain, joinUrl);
  const [a, old] = await Promise.all([
    startMember(lab, etcd, { name: "a", flags }),
    startMember(lab, etcd, { name: "b", flags }),
  ]);
  await Promise.all([waitUntilReady([a, old]), waitForReport(joinUrl, "a", "b")]);
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, plain, [a.clientUrl], "3", ...args);
  /** Starts the member, expects it to fail, and returns its last line. */
  const rejection = async (dataDir: string, code = 1): Promise<string | undefined> => {
    // This program cannot disturb the cluster.
    const harmless = withAgent({ ...plain, etcd: "true" }, joinUrl);
    const { program } = await startMember(lab, harmless, { name: "b", flags, dataDir });
    expect(await program.waitForExit()).toMatchObject({ code });
    return program.output.trim().split("\n").at(-1);
  };

  // The cluster has no quorum without this member.
  await old.program.stop("SIGKILL");
  const copy = join(lab.dir, "copy");
  cpSync(old.dataDir, copy, { recursive: true });
  const b = await startMember(lab, etcd, { name: "b", flags, dataDir: old.dataDir });
  const list = await eventually("the new URLs are listed", async () => {
    const text = await ctl("member", "list");
    return text.includes(b.peerUrl) && text.includes(b.clientUrl) ? text : undefined;
  });
  expect(await rejection(copy)).toContain(`still runs at ${b.peerUrl}`);

  await ctl("member", "remove", /(\w+), started, b,/.exec(list)?.[1] ?? "");
  await waitUntilHealthy([a]);
  await b.program.stop("SIGKILL");
  expect(await rejection(b.dataDir, 4)).toMatch(/was removed from the cluster; .* set --rejoin$/);
  const env = { QUORATE_REJOIN: "true" };
  const again = await startMember(lab, etcd, { name: "b", flags, dataDir: b.dataDir, env });
  expect((await again.program.waitForOutput(/data aside|starting etcd with its data/))[0]).toBe("data aside");
  await again.program.waitForOutput(/promoted the learner/);
  expect(readdirSync(b.dataDir).toSorted()).toEqual(["agent", expect.stringMatching(/^aside-/), "member"]);
});
