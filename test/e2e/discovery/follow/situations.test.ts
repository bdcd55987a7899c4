/** What real etcd shows a service that looks: its client URLs, its TLS, its learners and its restores. */
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { etcd35, etcdutl, requireFound } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { NOT_IN_SYNC_YET, waitUntilReady } from "#test/support/lab/etcd.ts";
import { retryUntilAccepted } from "#test/support/lab/eventually.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import {
  CLIENT_PORT,
  FOUNDERS,
  listConditions,
  Site,
  type Token,
  toHost,
  toPeerUrl,
  toRecords,
} from "./site.ts";

const SECURE = "_etcd-client-ssl";

// The stories spend most of their time waiting for the next look.
vi.setConfig({ maxConcurrency: 3 });

/** Stops the founders, and restores the snapshot of m1 on some of their machines, with another client port. */
async function restore(
  site: Site,
  utility: string,
  machines: readonly number[],
  clientPort: number,
): Promise<void> {
  const snapshot = join(site.lab.dir, "snapshot.db");
  await site.etcdctlAt(1, "snapshot", "save", snapshot);
  await site.kill(...FOUNDERS);
  const list = machines.map((machine) => `m${machine}=${toPeerUrl(machine)}`).join();
  const getDataDir = (machine: number): string => join(site.lab.dir, `restored-${machine}`);
  for (const machine of machines)
    await site.lab.ok(utility, [
      "snapshot",
      "restore",
      snapshot,
      `--name=m${machine}`,
      `--data-dir=${getDataDir(machine)}`,
      `--initial-cluster=${list}`,
      `--initial-advertise-peer-urls=${toPeerUrl(machine)}`,
    ]);
  await site.startAll(machines, (machine) => ({ clientPort, dataDir: getDataDir(machine) }));
}

test.concurrent.for(selectPrograms("etcd 3.5", "etcd 3.4", "etcd 3.6", "etcd 3.7"))(
  "%s is followed with client certificates and --peer-auto-tls, and keeps its records with mutual peer TLS",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const [token, lockedToken] = [await site.createToken(), await site.createToken("size=1")];
    const authority = await makeAuthority(site.lab);
    const addresses = [...FOUNDERS, 4].map((machine) => `IP:${toHost(machine)}`);
    const { cert, key } = await authority.issue("member", [
      `DNS:${token.domain}`,
      `DNS:*.${token.domain}`,
      ...addresses,
    ]);
    const getMutualFlags = (prefix: string): string[] => [
      `--${prefix}cert-file=${cert}`,
      `--${prefix}key-file=${key}`,
      `--${prefix}trusted-ca-file=${authority.ca}`,
      `--${prefix}client-cert-auth`,
    ];
    const start = (machines: readonly number[], flags: readonly string[]) =>
      site.startAll(machines, () => ({ scheme: "https", flags: [...getMutualFlags(""), ...flags] }));
    const expectUnobserved = async (which: Token, records: readonly string[]): Promise<void> => {
      const { observed } = await site.waitForStatus(which, "the token names `token sync`", ({ warnings }) =>
        warnings.some((warning) => /cannot see this cluster.*quorate token sync/.test(warning)),
      );
      expect(observed?.state).toBe("unobserved");
      expect(await site.readRecords(which, SECURE)).toEqual(records);
    };

    await start(FOUNDERS, [...site.getDiscoveryFlags(token), "--peer-auto-tls"]);
    await site.waitForRecords(token, toRecords(FOUNDERS), SECURE);
    const credentials = [`--cacert=${authority.ca}`, `--cert=${cert}`, `--key=${key}`];
    expect(await site.etcdctl(...credentials, `--discovery-srv=${token.domain}`, "put", "a", "1")).toMatch(
      /OK$/,
    );

    await site.kill(...FOUNDERS);
    await start(FOUNDERS, getMutualFlags("peer-"));
    // This cluster has mutual peer TLS from the start, so its record keeps the conventional port.
    await start([4], [...site.getDiscoveryFlags(lockedToken), ...getMutualFlags("peer-")]);
    await expectUnobserved(lockedToken, toRecords([4], 2379));
    await expectUnobserved(token, toRecords(FOUNDERS));
  },
);

test.concurrent.for(selectPrograms("etcd 3.5", "etcd 3.6", "etcd 3.7"))(
  "%s that has booted from a token's names is followed, and a member that was down finds its name again",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const list = FOUNDERS.map((machine) => `member=m${machine}=${toPeerUrl(machine)}`);
    const token = await site.createToken(list.join("&"));
    const { domain } = token;
    const readNames = () =>
      site.dig([
        `_etcd-server._tcp.${domain}`,
        "SRV",
        ...FOUNDERS.flatMap((it) => [`m${it}.${domain}`, "A"]),
      ]);
    const names = await readNames();
    expect(names).toHaveLength(2 * FOUNDERS.length);
    const start = (...machines: readonly number[]) =>
      site.startAll(machines, () => ({ flags: [`--discovery-srv=${domain}`] }));

    await start(...FOUNDERS);
    await site.waitForRecords(token, toRecords(FOUNDERS));
    expect(await site.etcdctlAt(1, "member", "list")).toContain(`http://m3.${domain}:2380`);

    await site.kill(3);
    await site.waitForRecords(token, toRecords([1, 2]));
    expect(await readNames()).toEqual(names);
    await start(3);
    await site.waitForRecords(token, toRecords(FOUNDERS));
  },
);

test.concurrent.for(selectPrograms("etcd 3.5", "etcd 3.4", "etcd 3.6", "etcd 3.7"))(
  "%s gets records for client URLs on localhost, on 0.0.0.0 and with two ports, but none for a learner",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.createToken();
    const twoPorts = `http://${toHost(3)}:${CLIENT_PORT},http://${toHost(3)}:2379`;
    const urlFlags = [
      [`--advertise-client-urls=http://localhost:${CLIENT_PORT}`],
      [`--advertise-client-urls=http://0.0.0.0:${CLIENT_PORT}`],
      [`--advertise-client-urls=${twoPorts}`, `--listen-client-urls=${twoPorts}`],
    ];
    await site.startAll(FOUNDERS, (machine) => ({
      flags: [...site.getDiscoveryFlags(token), ...(urlFlags[machine - 1] ?? [])],
    }));
    const records = [...toRecords([1, 2]), ...toRecords([3], 2379)];
    await site.waitForRecords(token, records);

    await waitUntilReady([await site.start(4, { flags: await site.add(4, 1, "--learner") })]);
    const status = await site.waitForStatus(token, "the service has seen the learner", (it) =>
      listConditions(it).includes("m4: learner, answers"),
    );
    expect(status.warnings).toEqual([]);
    expect(await site.readRecords(token)).toEqual(records);

    const id = await site.findMemberId(4, 1);
    await retryUntilAccepted(NOT_IN_SYNC_YET, () => site.changeMembers(1, "promote", id));
    await site.waitForRecords(token, [...records, ...toRecords([4])]);
  },
);

test.concurrent("a token follows --force-new-cluster, and then a restore of that one member", async (context) => {
  const utility = requireFound(context, etcdutl);
  const site = await Site.open(context, etcd35);
  const token = await site.found();
  const { cluster_id: foundedId } = await site.readStatus(token);

  await site.kill(...FOUNDERS);
  await site.startAll([1], () => ({ flags: ["--force-new-cluster"] }));
  await site.waitForRecords(token, toRecords([1]));
  expect(await site.readStatus(token)).toMatchObject({ cluster_id: foundedId, warnings: [] });

  await restore(site, utility, [1], 4002);
  await site.waitForRecords(token, toRecords([1], 4002));
  expect((await site.readStatus(token)).cluster_id).not.toBe(foundedId);
});

test.concurrent("a token follows a restore on two of its three machines, but not a cluster that another token founds there", async (context) => {
  const utility = requireFound(context, etcdutl);
  const site = await Site.open(context, etcd35);
  const token = await site.found();

  await restore(site, utility, [1, 2], 4002);
  await site.waitForRecords(token, toRecords([1, 2], 4002));
  const restored = await site.readStatus(token);
  expect(restored).toMatchObject({ observed: { state: "healthy" }, warnings: [] });

  await site.kill(1, 2);
  const successor = await site.createToken();
  await site.startAll(FOUNDERS, (machine) => ({
    flags: site.getDiscoveryFlags(successor),
    dataDir: join(site.lab.dir, `anew-${machine}`),
  }));
  await site.waitForRecords(successor, toRecords(FOUNDERS));
  const status = await site.waitForStatus(
    token,
    "it is superseded",
    (it) => it.observed?.state === "superseded",
  );
  expect(status).toMatchObject({
    cluster_id: restored.cluster_id,
    warnings: [expect.stringContaining("another token has founded a new cluster")],
  });
  expect(await site.readRecords(token)).toEqual(toRecords([1, 2], 4002));
});

test.concurrent.for(selectPrograms("etcd 3.5", "etcd 3.4"))(
  "a look costs %s no log line and no Raft entry, with or without TLS",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    for (const [machine, scheme] of [
      [1, "http"],
      [2, "https"],
    ] as const) {
      // An idle cluster of one logs nothing by itself, even on a busy machine.
      const own = `m${machine}=${scheme}://${toHost(machine)}:2380`;
      const flags = [`--initial-cluster=${own}`, "--auto-tls", "--peer-auto-tls"];
      const { program, clientUrl } = await site.start(machine, { scheme, flags });
      await program.waitForOutput(/cluster version is updated|enabled capabilities for version 3\.4/);
      await program.waitForOutput(/serving .*client (?:traffic|requests)/);
      const readApplied = async (): Promise<string | undefined> =>
        /^etcd_server_proposals_applied_total \d+$/m.exec(
          await site.service.curl("-k", `${clientUrl}/metrics`),
        )?.[0];
      const applied = await readApplied();
      expect(applied).toBeDefined();

      const mark = program.mark();
      const token = await site.createToken(`member=${own}`);
      await site.waitForStatus(token, "the service knows the version", ({ observed }) =>
        (observed?.members ?? []).some(({ version }) => version !== undefined),
      );
      expect(await readApplied()).toBe(applied);
      expect(program.output.slice(mark)).toBe("");
    }
  },
);
