/** `quorate ctl` against a cluster that loses its quorum because a second member is added and never started. */
import { expect, test } from "vitest";
import { quorateNode } from "./support/binaries.ts";
import { READY, startAgain, startLoner } from "./support/etcd.ts";
import { openLab } from "./support/lab.ts";

test("ctl warns when a new member costs the quorum, and its advice works without one", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const member = await startLoner(lab, node, "n1");
  const ctl = (line: string, api = "3"): ReturnType<typeof lab.run> =>
    lab.run(node.etcd, ["ctl", `--endpoints=${member.clientUrl}`, ...line.split(" ")], {
      env: { ETCDCTL_API: api },
    });
  const warning = /warning: the cluster has no quorum until n2 starts.*--force-new-cluster.*--learner/;

  const taken = { code: 1, output: expect.stringContaining('is already named "n1"') };
  expect(await ctl("member add n1 --peer-urls=http://127.0.0.1:2")).toMatchObject(taken);
  expect(await ctl("member add n1 http://127.0.0.1:2", "2")).toMatchObject(taken);

  expect((await ctl("member list")).output).not.toContain("warning");
  expect((await ctl("member add n3 --learner --peer-urls=http://127.0.0.1:3")).output).not.toContain(
    "warning",
  );
  expect.soft((await ctl("member add n2 --peer-urls=http://127.0.0.1:2")).output).toMatch(warning);
  expect
    .soft((await ctl("put k v --command-timeout=500ms")).output)
    .toMatch(/'member list'.*--force-new-cluster/);
  const listed = await ctl("member list --command-timeout=2s");
  expect.soft(listed.code).toBe(0);
  expect.soft(listed.output).toMatch(/may be out of date[^]*unstarted, , http:\/\/127\.0\.0\.1:2,/);
  expect.soft((await ctl("endpoint status --cluster --command-timeout=2s")).code).toBe(0);
  expect((await ctl("member list", "2")).output).toContain("[unstarted]: peerURLs=http://127.0.0.1:2");
  await member.program.says(/no quorum until the new member starts/);

  const alone = await startAgain(lab, node, member, { flags: ["--force-new-cluster"] });
  await alone.program.says(READY);
  expect(await ctl("put k v")).toMatchObject({ code: 0, output: "OK\n" });
  expect((await ctl("member add n2 http://127.0.0.1:4", "2")).output).toMatch(warning);
});
