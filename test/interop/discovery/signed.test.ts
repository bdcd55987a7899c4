/** A signed token follows a real etcd cluster until no founder is left, and keeps unmodified etcd out. */

import { expect, test } from "vitest";
import { notifiedSecondary } from "#test/discovery/support/notified-secondary.ts";
import { domainOf } from "#test/discovery/support/token-label.ts";
import { both, ETCDS, etcd34, etcd36, etcd37, findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { etcdctl, READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { freePort } from "#test/support/ports.ts";
import { TokenKey } from "#wire/signed/token-key.ts";

test("DNS finds the current member after a full replacement", async (context) => {
  const [lab, [etcd, dig]] = openLab(context, both(etcd34, findProgram("dig")));
  const secondary = await notifiedSecondary(lab);
  const service = await Quorate.start(lab, {
    flags: ["--dns-allow-domain=example.test", `--dns-secondary=${secondary.address}`],
  });
  const lookUp = (...query: string[]) =>
    lab.ok(dig, ["+short", "@127.0.0.1", "-p", service.dns.replace(/.*:/, ""), ...query]);
  const serial = async () => Number((await lookUp("example.test", "SOA")).split(" ")[2]);
  const founder = await startMember(lab, etcd, { name: "old", flags: ["--strict-reconfig-check=false"] });
  await founder.program.says(READY);
  const adopt = (endpoint: string, ...flags: string[]) =>
    lab.ok(QUORATE, ["adopt", "--endpoints", endpoint, ...flags]);
  const printed = await adopt(founder.clientUrl, `--server=${service.url}`, "--domain=example.test");
  const [joinUrl = "", url = ""] = /^(http\S+)#\w+$/m.exec(printed) ?? [];
  const founderId = (await service.status(url)).members[0]?.id ?? "";

  const peerPort = await freePort();
  const peerUrl = `http://127.0.0.2:${peerPort}`;
  await etcdctl(lab, etcd, [founder.clientUrl], "3", "member", "add", "new", `--peer-urls=${peerUrl}`);
  const flags = [
    `--initial-cluster=old=${founder.peerUrl},new=${peerUrl}`,
    "--initial-cluster-state=existing",
    "--strict-reconfig-check=false",
  ];
  const member = await startMember(lab, etcd, { name: "new", host: "127.0.0.2", peerPort, flags });
  await member.program.says(READY);
  // The response can be lost with the removed leader.
  await etcdctl(lab, etcd, [member.clientUrl], "3", "member", "remove", founderId).catch(() => undefined);
  await founder.program.ends();
  await eventually("the new member leads", () =>
    etcdctl(lab, etcd, [member.clientUrl], "3", "put", "k", "v").catch(() => undefined),
  );

  expect(await lookUp("old.example.test")).toBe("127.0.0.1");
  const before = { serial: await serial(), notifications: secondary.notifications };
  await adopt(member.clientUrl, "--discovery", joinUrl);
  await eventually("the secondary is notified", async () =>
    (await serial()) > before.serial && secondary.notifications > before.notifications ? true : undefined,
  );
  expect(await lookUp("old.example.test")).toBe("");
  expect(await lab.ok(QUORATE, ["token", "resize", joinUrl, "3"])).toContain("start 2 more");

  await service.restart("SIGKILL");
  expect(await service.status(url)).toMatchObject({ size: 3, members: [{ name: "new" }] });
  expect(await lookUp("new.example.test")).toBe("127.0.0.2");
  expect(await lookUp("_etcd-client._tcp.example.test", "SRV")).toBe(
    `0 0 ${member.clientPort} new.example.test.`,
  );
  // A token that owns a domain keeps its name in the zone, which `?domain` does not print.
  const inZone = domainOf(new URL(url).pathname.slice(1));
  expect(await lookUp(`_etcd-server._tcp.${inZone}`, "SRV")).toContain(` ${peerPort} `);
});

test.concurrent.for(ETCDS)(
  "%s exits on a signed token, and prints an error that names quorate join",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await Quorate.start(lab);
    const joinUrl = await service.newSignedToken(1);
    const url = joinUrl.replace(/#.*/s, "");
    for (const [at, discovery] of [joinUrl, url, `${service.url}/${new TokenKey().token}`].entries()) {
      const { program } = await startMember(lab, etcd, { name: `m${at}`, flags: ["--discovery", discovery] });
      expect(await program.ends()).toMatchObject({ code: 1 });
      expect(program.output).toMatch(/this is a signed token.*quorate join/);
    }
    expect(await service.status(url)).toMatchObject({ members: [] });
  },
);

test.for([
  ["etcd 3.6", etcd36],
  ["etcd 3.7", etcd37],
] as const)("%s exits on a signed --discovery-token, and names quorate join", async ([, found], context) => {
  const [lab, etcd] = openLab(context, found);
  const service = await Quorate.start(lab);
  const flags = ["--discovery-token", new TokenKey().token, "--discovery-endpoints", service.url];
  const { program } = await startMember(lab, etcd, { name: "a", flags });
  expect(await program.ends()).toMatchObject({ code: 1 });
  expect(program.output).toContain("quorate join");
});
