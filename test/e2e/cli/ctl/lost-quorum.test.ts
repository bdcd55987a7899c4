/** `quorate ctl` against a cluster that loses its quorum because a second member is added and never started. */
import { expect, test } from "vitest";
import { quorateNode } from "#test/support/lab/binaries.ts";
import { READY, startAgain, startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("ctl warns when a new member costs the quorum, and its advice works without one", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const member = await startSingleMember(lab, node, "n1");
  const endpoints = `--endpoints=${member.clientUrl}`;
  const ctl = (line: string): ReturnType<typeof lab.run> =>
    lab.run(node.etcd, ["ctl", endpoints, ...line.split(" ")]);
  const warning = /warning: the cluster has no quorum until n2 starts.*--force-new-cluster.*--learner/;

  const taken = { code: 1, output: expect.stringContaining('is already named "n1"') };
  expect(await ctl("member add n1 --peer-urls=http://127.0.0.1:2")).toMatchObject(taken);

  expect((await ctl("member list")).output).not.toContain("warning");
  expect((await ctl("member add n3 --learner --peer-urls=http://127.0.0.1:3")).output).not.toContain(
    "warning",
  );
  expect.soft((await ctl("member add n2 --peer-urls=http://127.0.0.1:2")).output).toMatch(warning);
  // Each command waits for its timeout, so they run together. A shorter timeout could expire before the member answers.
  const [put, listed, status, listedInV2] = await Promise.all([
    ctl("put k v"),
    ctl("member list"),
    ctl("endpoint status --cluster"),
    fetch(`${member.clientUrl}/v2/members`).then((response) => response.text()),
  ]);
  expect.soft(put.output).toMatch(/no quorum.*'member list'.*'quorate doctor/);
  expect.soft(put.output).not.toContain("--force-new-cluster");
  expect.soft(listed.code).toBe(0);
  expect.soft(listed.output).toMatch(/may be out of date[^]*unstarted, , http:\/\/127\.0\.0\.1:2,/);
  expect.soft(status.code).toBe(0);
  expect(listedInV2).toContain('"name":"","peerURLs":["http://127.0.0.1:2"]');
  await member.program.waitForOutput(/no quorum until the new member starts/);

  const alone = await startAgain(lab, node, member, { flags: ["--force-new-cluster"] });
  await alone.program.waitForOutput(READY);
  expect(await ctl("put k v")).toMatchObject({ code: 0, output: "OK\n" });
  expect((await ctl("member add n2 --peer-urls=http://127.0.0.1:4")).output).toMatch(warning);
});
