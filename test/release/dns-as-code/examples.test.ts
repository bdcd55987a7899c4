/** The OpenTofu module and the Ansible playbook keep a cluster's DNS in line with a list, whatever happens to the service. */
import { expect, test } from "vitest";
import { previousNode, requireFound } from "#test/support/lab/binaries.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { FOUNDERS, openCluster, openSite, readDomain, SPARE, toPeerUrls, ZONE } from "./site.ts";
import { openModule, openPlaybook } from "./tools.ts";

const TOOLS = [
  ["module", openModule],
  ["playbook", openPlaybook],
] as const;
const MOVED = { ...FOUNDERS, infra2: SPARE };

for (const [version, etcd] of selectPrograms("etcd 3.7", "etcd 3.6", "etcd 3.5"))
  test.concurrent.for(TOOLS)(
    `the %s moves a member, and ${version} restarts with its data after the service has lost its own`,
    async ([, openTool], context) => {
      const site = await openSite(context, openTool, { hasKeys: true });
      const { service, tool, code, lookUp, waitForAddress } = site;
      const domain = readDomain(await tool.apply(code));
      const infra2 = `infra2.${domain}`;
      const cluster = await openCluster(context, site, etcd, domain);
      await cluster.startAll(FOUNDERS);
      await cluster.etcdctl("put", "greeting", "hello");
      const backup = await service.backUp();

      const soa = await lookUp("SOA", ZONE);
      expect(readDomain(await tool.apply(code))).toBe(domain);
      expect(await lookUp("SOA", ZONE)).toBe(soa);

      const moved = { ...code, members: toPeerUrls(MOVED) };
      await cluster.stop("infra2");
      expect(readDomain(await tool.apply(moved))).toBe(domain);
      expect(await lookUp("SOA", ZONE)).not.toBe(soa);
      await waitForAddress(infra2, SPARE);
      await cluster.start("infra2", SPARE);

      const repairAndRestart = async (): Promise<void> => {
        expect(readDomain(await tool.apply(moved))).toBe(domain);
        for (const [name, address] of Object.entries(MOVED))
          await waitForAddress(`${name}.${domain}`, address);
        await cluster.startAll(MOVED);
        expect(await cluster.etcdctl("get", "--print-value-only", "greeting")).toBe("hello");
      };

      // Each time, the damage must first reach the resolver. Otherwise, the members could restart from its cache.
      await service.restore(backup);
      await waitForAddress(infra2, "10.0.1.12");
      await repairAndRestart();

      await service.loseRegistry();
      await waitForAddress(infra2, "");
      await repairAndRestart();
    },
  );

test.concurrent.for(TOOLS)(
  "a dry run of the %s creates a missing token, but never edits a live one",
  async ([, openTool], context) => {
    const { tool, code, lookUp } = await openSite(context, openTool);
    const domain = readDomain(await tool.plan(code));
    expect(await lookUp("A", `infra2.${domain}`)).toBe("10.0.1.12");

    const soa = await lookUp("SOA", ZONE);
    const changed = { ...code, members: toPeerUrls({ ...FOUNDERS, infra2: "[fd00::12]" }), settings: {} };
    expect(readDomain(await tool.plan(changed))).toBe(domain);
    expect(await lookUp("SOA", ZONE)).toBe(soa);

    readDomain(await tool.apply(changed));
    expect(await lookUp("AAAA", `infra2.${domain}`)).toBe("fd00::12");
    // The setting that was removed from the code has returned to its default.
    expect(await lookUp("SRV", `_etcd-client-ssl._tcp.${domain}`)).toBe("");
  },
);

test.concurrent.for(TOOLS)(
  "the %s shows the service's steps and errors, but no secret",
  async ([, openTool], context) => {
    const { service, tool, code } = await openSite(context, openTool, { hasKeys: true });
    const planned = await tool.plan(code);
    const created = await tool.apply(code);
    const moved = await tool.apply({ ...code, members: toPeerUrls(MOVED) });
    expect(moved.output).toContain("start infra2 at its new URL");
    expect(moved.output).not.toContain("was not changed");

    const partial = { ...code, members: toPeerUrls({ infra0: "10.0.1.10" }) };
    expect((await tool.plan(partial)).output).toMatch(/would\s+reject\s+this\s+list/);
    const shrunk = await tool.apply(partial);
    expect(shrunk.code).not.toBe(0);
    expect(shrunk.output).toContain("DELETE");
    const denied = await tool.apply({ ...code, accessKey: "not-the-key-of-team-a" });
    expect(denied.code).not.toBe(0);
    expect(denied.output).toMatch(/creating a token needs a key/);

    const headers = [`-HIdempotency-Key: ${code.key}`, `-HAuthorization: Bearer ${code.accessKey}`];
    const replay = await service.curl("-i", ...headers, "-dmember=infra0=http://10.0.1.10:2380", "/new");
    const [, ownerKey, token] = /^X-Quorate-Owner-Key: (\w+)[^]*\/(\w{32})$/im.exec(replay) ?? [];
    await service.program.stop();
    const unreachable = await tool.apply(code);
    expect(unreachable.code).not.toBe(0);
    expect(unreachable.output).toMatch(/connection\s+refused/i);

    const printed = [planned, created, moved, shrunk, denied, unreachable]
      .map(({ output }) => output)
      .join("");
    for (const secret of [code.key, code.accessKey, ownerKey, token]) {
      expect(secret).toMatch(/^\w{32,}$/);
      expect(printed).not.toContain(secret);
    }
  },
);

test.concurrent.for(TOOLS)(
  "the %s finds a token that its key created under the previous release, and gets the same names after the service has lost its data",
  async ([, openTool], context) => {
    const binary = requireFound(context, previousNode).etcd;
    const { lab, place, service, tool, code } = await openSite(context, openTool, { binary });
    const member = "-dmember=infra0=http://10.0.1.10:2380";
    const url = await service.curl(`-HIdempotency-Key: ${code.key}`, member, "/new");
    const domain = await service.fetchDomain(url);
    await service.program.stop();
    const upgraded = await Quorate.start(lab, { place, port: 8087 });

    expect(readDomain(await tool.apply(code))).toBe(domain);

    await upgraded.loseRegistry();
    expect(readDomain(await tool.apply(code))).toBe(domain);
  },
);

test.concurrent("the playbook reports a change exactly when it makes one, or would make one", async (context) => {
  const { tool, code } = await openSite(context, openPlaybook);
  const moved = { ...code, members: toPeerUrls(MOVED) };
  const runs = [
    await tool.apply(code),
    await tool.apply(code),
    await tool.plan(code),
    await tool.plan(moved),
    await tool.apply(moved),
  ];
  const changes = runs.map(({ output }) => /^infra0\S+ +: ok=\d+ +changed=(\d+)/m.exec(output)?.[1]);
  expect(changes).toEqual(["1", "0", "0", "1", "1"]);
});
