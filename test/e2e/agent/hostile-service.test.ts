/** Real etcd and `quorate node` under `quorate join`, against a discovery service that lies. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { formatJoinUrl, requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { HostileServer } from "#test/support/hostile/hostile-server.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { etcdctl, listMemberNames, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { waitForReport, withAgent, withAgentAndNode } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const FORGERY = /sent a forged or damaged message/;
const NO_SERVICE = /needs a current `?quorate serve/;
const NO_REPORT = /the cluster has not reported its members yet|of 3 founders have registered/;

/**
 * The message that a newcomer prints for each forged response. The simulator covers the responses that still contain a
 * true report.
 */
const REACTIONS = [
  ["openToken", NO_SERVICE],
  ["reopened", /1 of 3 founders have registered/],
  ["wrongSize", FORGERY],
  ["alteredMembers", FORGERY],
  ["forged", FORGERY],
  ["otherToken", FORGERY],
  ["otherPurpose", FORGERY],
  ["oldFounders", /other machines have registered as the founders/],
  ["oldPartners", /a founder runs in another cluster|other machines have registered as the founders/],
  ["repeated", NO_REPORT],
  ["redirect", /follows no redirect/],
  ["endlessBody", /the response is longer than/],
] as const;

test("a hostile service can only delay a replacement, which then succeeds under another spelling of the URL", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const hostile = await HostileServer.start(service.url);
  lab.onClose(() => hostile.close());
  const joinUrl = await service.newSignedToken();
  const { key } = requireJoinUrl(joinUrl);
  const via = (name: string): string => formatJoinUrl(`${hostile.url}/${name}`, key);

  // The founders advertise host names, and the service fails their first reports.
  hostile.lie = (posted) => (posted?.purpose === "report" ? "cutOff" : undefined);
  const options = { advertised: "localhost", flags: [] };
  const [a, b, c] = await Promise.all([
    startMember(lab, withAgent(etcd, via("a")), { ...options, name: "a" }),
    startMember(lab, withAgentAndNode(etcd, via("b")), { ...options, name: "b" }),
    startMember(lab, withAgent(etcd, via("c")), { ...options, name: "c" }),
  ]);
  await waitUntilReady([a, b, c]);
  await etcdctl(lab, etcd, [a.clientUrl], "3", "put", "key", "before");
  await expect.poll(() => hostile.requests.join("\n")).toContain("clusterId");
  const expected = await service.status(joinUrl);
  hostile.lie = () => undefined;
  const { clusterId } = await waitForReport(joinUrl, "a", "b", "c");
  expect(expected).toMatchObject({ cluster_id: clusterId });
  await c.program.stop("SIGKILL");

  // The newcomer has the dead member's name and address, and is inside the founding window.
  const dataDir = join(lab.dir, "newcomer");
  const outputs: string[] = [];
  for (const [lie, reaction] of REACTIONS) {
    hostile.lie = () => lie;
    const { program } = await startMember(lab, withAgent(etcd, via("c")), { ...c, ...options, dataDir });
    await program.waitForOutput(reaction);
    await program.stop("SIGKILL");
    outputs.push(program.output);
    expect({ lie, hasStarted: existsSync(join(dataDir, "member/wal")) }).toEqual({ lie, hasStarted: false });
  }
  expect(await listMemberNames(lab, etcd, a)).toEqual(["a", "b", "c"]);

  hostile.lie = () => undefined;
  const respelled = `${joinUrl.replace("127.0.0.1", "localhost")}/`;
  const d = await startMember(lab, withAgent(etcd, respelled), { name: "d", flags: [] });
  expect(await waitForReport(joinUrl, "a", "b", "d")).toMatchObject({ clusterId });
  expect(await etcdctl(lab, etcd, [d.clientUrl], "3", "get", "--print-value-only", "key")).toBe("before");

  expect(hostile.trapped).toBe(0);
  const printed = [...outputs, ...[a, b, c, d].map(({ program }) => program.output)].join("\n");
  expect(printed + hostile.requests.join("\n")).not.toContain(key.reveal());
});
