/** The service loses its registry while clusters run. */
import { expect, test } from "vitest";
import { etcd34, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, startMember } from "#test/support/lab/etcd.ts";
import { waitForReport, withAgent, withAgentAndNode } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { selectByStore } from "#test/support/test-store.ts";

test("tokens and DNS names come back with the next reports after a registry loss, and a replacement then works", async (context) => {
  const [lab, [etcd, dig]] = openLab(context, requireBoth(etcd34, findProgram("dig")));
  const service = await Quorate.start(lab);
  const ports = async (domain: string): Promise<number[]> => {
    const server = ["@127.0.0.1", "-p", service.dns.replace(/.*:/, "")];
    const records = await lab.ok(dig, ["+short", ...server, `_etcd-server._tcp.${domain}`, "SRV"]);
    return records
      .split("\n")
      .map((record) => Number(record.split(" ")[2]))
      .toSorted((x, y) => x - y);
  };
  const found = async (kind: typeof withAgent, ...names: string[]) => {
    const url = await service.newSignedToken(names.length);
    const members = await Promise.all(
      names.map((name) => startMember(lab, kind(etcd, url), { name, flags: [] })),
    );
    const { clusterId } = await waitForReport(url, ...names);
    return { url, members, clusterId, domain: await service.fetchDomain(url) };
  };
  // A quiet cluster reads its token only every 20 seconds, so one store is enough for that wait.
  const [busy, ...quiet] = await Promise.all([
    found(withAgent, "a", "b", "c"),
    ...selectByStore({ sqlite: ["lone"], etcd: [] }).map((name) => found(withAgentAndNode, name)),
  ]);
  const isLeader = await Promise.all(
    busy.members.map(async ({ clientUrl }) =>
      /^etcd_server_is_leader 1$/m.test(await (await fetch(`${clientUrl}/metrics`)).text()),
    ),
  );
  const victim = busy.members[Math.max(0, isLeader.indexOf(true))];
  const survivors = busy.members.filter((member) => member !== victim);
  await etcdctl(
    lab,
    etcd,
    survivors.map(({ clientUrl }) => clientUrl),
    "3",
    "put",
    "key",
    "before",
  );
  const openToken = await service.newToken();

  await service.loseRegistry();
  expect((await fetch(openToken)).status).toBe(404);
  // A new leader reads the token at once.
  await victim?.program.stop("SIGKILL");
  expect(await waitForReport(busy.url, "a", "b", "c")).toMatchObject({ size: 3, clusterId: busy.clusterId });

  const d = await startMember(lab, withAgent(etcd, busy.url), { name: "d", flags: [] });
  await waitForReport(busy.url, "d", ...survivors.map(({ name }) => name));
  expect(await etcdctl(lab, etcd, [d.clientUrl], "3", "get", "--print-value-only", "key")).toBe("before");
  for (const { domain, members } of [{ ...busy, members: [...survivors, d] }, ...quiet])
    await expect
      .poll(() => ports(domain), { interval: 500 })
      .toEqual(members.map(({ peerPort }) => peerPort).toSorted((x, y) => x - y));
});
