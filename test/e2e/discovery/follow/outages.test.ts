/** What a token makes of real members that are dead or cut off, and of firewalls that only stop the service. */
import { expect, test, vi } from "vitest";
import { CLIENT_PORT, FOUNDERS, listConditions, Site, selectAll, toRecords } from "./site.ts";

const ALL_UNCHECKED = /the client ports of "m\d", "m\d", "m\d" are unchecked/;

// The stories spend most of their time waiting for the next look.
vi.setConfig({ maxConcurrency: 3 });

test.concurrent.for([
  ...selectAll("etcd 3.5").map(([name, etcd]) => [name, "drop", etcd] as const),
  ...selectAll("etcd 3.4").map(([name, etcd]) => [name, "reject", etcd] as const),
])(
  "%s keeps its records if a firewall begins to %s the service's connections",
  async ([, action, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.found();
    const verdict = action === "drop" ? action : "reject with tcp reset";

    await site.blockService(FOUNDERS, `tcp dport ${CLIENT_PORT} ${verdict}`);
    expect((await site.waitForWarning(token, ALL_UNCHECKED)).observed?.state).toBe("healthy");
    expect(await site.readRecords(token)).toEqual(toRecords(FOUNDERS));

    await site.blockService(FOUNDERS, `tcp dport 2380 ${verdict}`);
    await site.waitForStatus(
      token,
      "the service has lost the cluster",
      (it) => it.observed?.state === "silent",
    );
    expect(await site.readRecords(token)).toEqual(toRecords(FOUNDERS));
    expect(await site.listErrors(token)).toEqual([[], []]);
  },
);

test.concurrent.for([
  ...selectAll("quorate node").map(([name, etcd]) => [name, "keeps running", etcd] as const),
  ...selectAll("etcd 3.5").map(([name, etcd]) => [name, "restarts", etcd] as const),
])(
  "a member of %s that is cut off from its peers and %s is left out until it is back",
  async ([, action, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.found();
    const machine = await site.getMachine(3);
    await machine.dropFrom([await site.getMachine(1), await site.getMachine(2)]);
    if (action === "restarts") {
      await site.kill(3);
      await site.start(3);
    }

    await site.waitForRecords(token, toRecords([1, 2]));
    const status = await site.readStatus(token);
    expect([status.observed?.state, listConditions(status)[2]]).toEqual(["degraded", "m3: member, failing"]);
    await site.etcdctl(`--discovery-srv=${token.domain}`, "put", "a", "1");
    // ctl may pick any of its endpoints, so a single write could miss the wrong one by luck.
    for (const value of ["2", "3", "4"])
      expect(
        await site.quorate(
          "ctl",
          `--discovery=${token.url}`,
          "--dial-timeout=30s",
          "--command-timeout=30s",
          "put",
          "a",
          value,
        ),
      ).toMatchObject({ code: 0 });
    expect(await site.quorate("doctor", token.url)).toMatchObject({
      code: 1,
      output: expect.stringContaining("finds that m3 does not serve clients") as string,
    });

    await machine.acceptAll();
    await site.waitForRecords(token, toRecords(FOUNDERS));
  },
);

test.concurrent.for(selectAll("etcd 3.4"))(
  "a voter of %s that has died before the first look degrades the cluster, and is left out",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    await site.foundStatic(FOUNDERS, "m", CLIENT_PORT);
    await site.kill(3);
    await site.waitUntilHealthy(1, 2);
    const token = await site.createDnsToken(FOUNDERS);
    expect((await site.waitForCondition(token, "m1: member, answers")).observed?.state).toBe("degraded");
    await site.waitForRecords(token, toRecords([1, 2]));
    expect(listConditions(await site.readStatus(token))).toContain("m3: member, down");
  },
);

test.concurrent.for(selectAll("etcd 3.5"))(
  "%s has not lost its majority if one member is firewalled from the service, and another goes down",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    await site.blockService([2], "drop");
    await site.foundStatic(FOUNDERS, "m", CLIENT_PORT);
    const token = await site.createDnsToken(FOUNDERS);
    await site.waitForCondition(token, "m3: member, answers");

    await site.kill(3);
    const status = await site.waitForCondition(token, "m3: member, down");
    expect([status.observed?.state, listConditions(status)[1]]).toEqual(["degraded", "m2: member, unknown"]);
    expect(await site.readRecords(token)).toEqual(expect.arrayContaining(toRecords([1, 2])));
    expect(await site.service.curl("/metrics")).toMatch(
      /^quorate_observed_faults\{fault="lost_majority"\} 0$/m,
    );
  },
);
