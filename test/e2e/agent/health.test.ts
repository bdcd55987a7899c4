/** Real members report their health, and check at their start that a newcomer could replace one of them. */

import { expect, test } from "vitest";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { withAgent, withAgentAndNode } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

function waitForStatus(
  joinUrl: string,
  what: string,
  holds: (status: TokenStatus) => boolean | undefined,
): Promise<TokenStatus> {
  return eventually(what, async () => {
    const status = observe(await (await fetch(`${toPageUrl(joinUrl)}?status`)).json()) as TokenStatus;
    return holds(status) ? status : undefined;
  });
}

test.concurrent("a dead member and an alarm show in the token, and dig no longer finds that member for clients", async (context) => {
  const [lab, [etcd, dig]] = openLab(context, requireBoth(etcd35, findProgram("dig")));
  const service = await Quorate.start(lab);
  const joinUrl = await service.newSignedToken(3);
  const flags = ["--quota-backend-bytes=100000"];
  const env = { QUORATE_MANAGE_SPACE: "false" };
  const [a, b, c] = await Promise.all([
    startMember(lab, withAgent(etcd, joinUrl), { name: "a", flags, env }),
    startMember(lab, withAgentAndNode(etcd, joinUrl), { name: "b", flags, env }),
    startMember(lab, withAgent(etcd, joinUrl), { name: "c", flags, env }),
  ]);
  const { members, domain } = await waitForStatus(
    joinUrl,
    "the cluster is healthy",
    (it) =>
      it.health === "healthy" &&
      it.members.every(({ version, db_bytes }) => version && db_bytes) &&
      it.members.some(({ condition }) => condition === "leader"),
  );
  expect(members.map(({ version }) => version?.slice(0, 4))).toEqual(["3.5.", "3.5.", "3.5."]);

  await etcdctl(lab, etcd, [a.clientUrl], "3", "put", "k", "v".repeat(110_000)).catch(() => undefined);
  await c.program.stop("SIGKILL");
  const wanted =
    /^c is unreachable,the database is full: a has raised the NOSPACE alarm, which blocks writes$/;
  await waitForStatus(joinUrl, "the token has both problems", ({ problems }) =>
    wanted.test(problems?.join() ?? ""),
  );
  await eventually("DNS lists the running members", async () => {
    const answer = await lab.ok(dig, [
      "+short",
      "@127.0.0.1",
      "-p",
      service.dns.replace(/.*:/, ""),
      `_etcd-client._tcp.${domain}`,
      "SRV",
    ]);
    const ports = answer.split("\n").map((line) => line.split(" ")[2] ?? "");
    return (
      ports.toSorted().join() ===
        [a, b]
          .map(({ clientPort }) => `${clientPort}`)
          .toSorted()
          .join() || undefined
    );
  });
});

test.concurrent("a member whose client URL no other machine can use says so at its first start", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const joinUrl = await (await Quorate.start(lab)).newSignedToken(1);
  const { program } = await startMember(lab, withAgent(etcd, joinUrl), {
    name: "a",
    flags: ["--advertise-client-urls=http://0.0.0.0:1"],
  });
  await program.waitForOutput(READY);
  await program.waitForOutput(/could not replace a member/);
  expect(program.output).toMatch(/0\.0\.0\.0:1.*set --advertise-client-urls/);
});
