/** Doctor examines the token of a real cluster whose members change, and lose their addresses to another cluster. */
import { expect, test } from "vitest";
import type { ReportSection } from "#cli/doctor/finding.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { containing, QUORATE, waitUntilCaughtUp } from "./examine.ts";

const HOSTS = { a: "10.0.1.1", b: "10.0.1.2", c: "10.0.1.3", d: "10.0.1.4" };

test("doctor tells a token's cluster from a stranger, and accepts a member that the service has not seen yet", async (context) => {
  const [lab, [, etcd]] = openLab(context, requireBoth(namespaces, etcd35));
  const place = await openNamespace(lab, { addresses: Object.values(HOSTS), nameserver: "127.0.0.1" });
  const serveFlags = ["--dns-name-server-address=127.0.0.1"];
  const service = await Quorate.start(lab, { place, dns: "127.0.0.1:53", flags: serveFlags });
  const start = (name: string, host: string, ...more: string[]) => {
    const flags = ["--strict-reconfig-check=false", ...more];
    return startMember(lab, etcd, { name, host, clientPort: 4001, peerPort: 2380, place, flags });
  };
  const etcdctl = (...args: string[]) =>
    lab.ok(etcd.etcdctl, [`--endpoints=${HOSTS.b}:4001`, ...PATIENT[3], ...args], { place });
  const quorate = (...args: string[]) => lab.ok(QUORATE, args, { place });
  const doctor = async (target: string) => {
    const { code, output } = await lab.run(QUORATE, ["doctor", "--json", "--timeout=60s", target], { place });
    const { sections } = JSON.parse(output) as { sections: ReportSection[] };
    const errors = sections
      .flatMap(({ findings }) => findings)
      .filter(({ severity }) => severity === "error");
    return { code, output, errors, seen: Object.fromEntries(sections.map(({ name, seen }) => [name, seen])) };
  };

  const url = await service.newToken("size=3&client-port=2379");
  const readStatus = async () => JSON.parse(await service.curl(`${url}?status`)) as TokenStatus;
  const founders = await Promise.all(
    (["a", "b", "c"] as const).map((name) => start(name, HOSTS[name], `--discovery=${url}`)),
  );
  await waitUntilReady(founders);
  await waitUntilCaughtUp(lab, founders, place);
  const { members } = await eventually("the service has seen every client URL", async () => {
    const status = observe(await readStatus());
    return status.observed?.members.every(({ condition }) => condition === "answers") ? status : undefined;
  });
  // This token stands for the same cluster, but never learns of a change.
  const blind = await service.newToken("size=3&follow=false");
  for (const { id, name, peer_urls: urls } of members)
    await service.curl("-X", "PUT", "-d", `value=${name}=${urls[0]}`, `${blind}/${id}`);
  const [domain, blindDomain] = [await service.fetchDomain(url), await service.fetchDomain(blind)];

  const unpin = ["--client-port=0", "--client-scheme="];
  expect((await doctor(url)).errors).toMatchObject([
    { code: "client_srv_differs", fix: containing(`\`quorate token set URL ${unpin.join(" ")}\``) },
  ]);
  await quorate("token", "set", url, ...unpin);

  const peerUrl = `http://${HOSTS.d}:2380`;
  const added = await etcdctl("member", "add", "d", "--learner", `--peer-urls=${peerUrl}`);
  const [, id = "", list = ""] = /Member +(\w+) added.*ETCD_INITIAL_CLUSTER="(.*?)"/s.exec(added) ?? [];
  const heir = await start("d", HOSTS.d, `--initial-cluster=${list}`, "--initial-cluster-state=existing");
  await waitUntilReady([heir]);
  await waitUntilCaughtUp(lab, [...founders, heir], place);
  const expectNoError = async () => {
    for (const { errors, output } of await Promise.all([url, domain].map(doctor)))
      expect([errors, /clients .*fail/.exec(output)]).toEqual([[], null]);
  };
  await expectNoError();
  await etcdctl("member", "promote", id);
  await expectNoError();

  await founders[0]?.program.stop();
  await waitUntilReady([await start("other", HOSTS.a, `--initial-cluster=other=http://${HOSTS.a}:2380`)]);
  await eventually("the records leave the stranger out", async () => {
    const { client_endpoints: endpoints = [] } = observe(await readStatus());
    return !endpoints.join().includes(HOSTS.a) || undefined;
  });
  for (const { errors, output, seen } of await Promise.all([url, domain].map(doctor))) {
    expect(errors[0]).toMatchObject({
      what: expect.stringMatching(/^another cluster .* has the address of a /) as string,
      fix: containing("replace"),
    });
    expect(output).not.toMatch(/aside|different member lists|endpoints of one cluster/);
    expect(seen["health"]).toContain("3 of 4");
  }

  for (const { program } of founders.slice(1)) await program.stop("SIGKILL");
  const [lost, byDomain] = await Promise.all([doctor(blind), doctor(blindDomain)]);
  expect([lost.code, lost.seen["peers"], lost.seen["health"]]).toEqual([
    1,
    "0 of 3 peer URLs answer",
    undefined,
  ]);
  expect(lost.errors.filter(({ code }) => code !== "client_srv_other_cluster")).toMatchObject([
    { code: "token_other_cluster", fix: containing("`quorate token sync URL --endpoints") },
    { code: "peer_refused" },
    { code: "peer_refused" },
  ]);
  expect([byDomain.code, byDomain.output.includes("--client-port 4001")]).toEqual([1, false]);
});
