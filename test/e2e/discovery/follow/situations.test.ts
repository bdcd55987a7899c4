/** What real etcd shows a service that looks: its client URLs, its TLS and its learners. */
import { expect, test, vi } from "vitest";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { NOT_IN_SYNC_YET, waitUntilReady } from "#test/support/lab/etcd.ts";
import { retryUntilAccepted } from "#test/support/lab/eventually.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import {
  CLIENT_PORT,
  FOUNDERS,
  listConditions,
  Site,
  selectAll,
  type Token,
  toHost,
  toRecords,
} from "./site.ts";

const SECURE = "_etcd-client-ssl";

// The stories spend most of their time waiting for the next look.
vi.setConfig({ maxConcurrency: 4 });

test.concurrent.for(selectAll("etcd 3.5"))(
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

test.concurrent.for(selectPrograms("etcd 3.5", "etcd 3.6", "etcd 3.7", "quorate node"))(
  "%s that has booted from a token's names is followed, and a member that was down finds its name again",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.createDnsToken(FOUNDERS);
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

test.concurrent.for(selectAll("etcd 3.5"))(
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
    expect(status.warnings).toEqual([expect.stringContaining('client.DOMAIN leaves out "m3"')]);
    expect(await site.readRecords(token)).toEqual(records);

    const id = await site.findMemberId(4, 1);
    await retryUntilAccepted(NOT_IN_SYNC_YET, () => site.changeMembers(1, "promote", id));
    await site.waitForRecords(token, [...records, ...toRecords([4])]);
  },
);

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
