/** The status that an agent reads from its own member. */
import { once } from "node:events";
import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { readEtcdctlCredentials } from "#agent/member/cluster-access.ts";
import { readMemberStatus } from "#agent/member/member-status.ts";
import { ReadProbe } from "#agent/member/read-probe.ts";
import { type AgentSettings, toMemberSettings } from "#agent/member/settings/agent-settings.ts";
import type { MemberStatus } from "#agent/rules/machine-status.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import {
  ETCDS,
  type EtcdBinaries,
  etcd35,
  etcd36,
  etcd37,
  findProgram,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { etcdctl, READY } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";

/** Every program has its own metrics, and reading them is cheap, so the first test always runs with all of them. */
const SERVERS = [
  ...ETCDS,
  ["etcd 3.6", etcd36] as const,
  ["etcd 3.7", etcd37] as const,
  ["quorate", quorateNode] as const,
];
const { signal } = new AbortController();

/** The member listens on wildcards, and its advertised client URL leads nowhere. */
async function planMember(lab: Lab, server: EtcdBinaries, name: string, scheme: string, ...extra: string[]) {
  const peerPort = await getFreePort();
  const clientPort = await getFreePort();
  const peerUrl = `${scheme}://127.0.0.1:${peerPort}`;
  const flags = [
    `--name=${name}`,
    `--data-dir=${lab.dir}/${name}`,
    `--listen-peer-urls=${scheme}://0.0.0.0:${peerPort}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--listen-client-urls=${scheme}://0.0.0.0:${clientPort}`,
    `--advertise-client-urls=${scheme}://127.0.0.1:1`,
    ...extra,
  ];
  const settings = {
    member: toMemberSettings(buildNodeConfig(...flags)),
    credentials: readEtcdctlCredentials({}),
  } as AgentSettings;
  const start = (others = "", state = "new") =>
    lab.start(name, server.etcd, [
      ...(server.command ?? []),
      ...flags,
      `--initial-cluster=${others}${name}=${peerUrl}`,
      `--initial-cluster-state=${state}`,
    ]);
  return { settings, start, peerUrl, clientUrl: `${scheme}://127.0.0.1:${clientPort}` };
}

function awaitStatus(settings: AgentSettings, expected: object): Promise<MemberStatus> {
  return eventually("the member has the expected status", async () => {
    const status = await readMemberStatus(settings, signal);
    expect(status).toMatchObject(expected);
    return status;
  });
}

/** Returns a function that asks whether the member serves, as its agent does. */
function openProbe(settings: AgentSettings): () => Promise<boolean | undefined> {
  const probe = new ReadProbe(settings);
  onTestFinished(() => probe.close());
  return async () => probe.check(await readMemberStatus(settings, signal), 10_000);
}

function createTlsFlags(days: number) {
  const authority = makeAuthority();
  const { certFile, keyFile } = authority.issue("member", days);
  const side = [
    `cert-file=${certFile}`,
    `key-file=${keyFile}`,
    `trusted-ca-file=${authority.caFile}`,
    "client-cert-auth",
  ];
  const client = [`--cert=${certFile}`, `--key=${keyFile}`, `--cacert=${authority.caFile}`];
  return { certFile, client, flags: side.flatMap((flag) => [`--${flag}`, `--peer-${flag}`]) };
}

test.for(SERVERS)(
  "%s is read as a leader and as a learner, and is never taken for another member",
  async ([, found], context) => {
    const [lab, server] = openLab(context, found);
    const voter = await planMember(lab, server, "v", "http");
    const learner = await planMember(
      lab,
      server,
      "l",
      "http",
      `--listen-metrics-urls=http://127.0.0.1:${await getFreePort()}`,
    );
    expect(await readMemberStatus(voter.settings, signal)).toEqual({ role: "starting", serves: false });
    await voter.start().waitForOutput(READY);
    await etcdctl(
      lab,
      server,
      [voter.clientUrl],
      "3",
      "member",
      "add",
      "l",
      "--learner",
      `--peer-urls=${learner.peerUrl}`,
    );
    await learner.start(`v=${voter.peerUrl},`, "existing").waitForOutput(READY);
    const { cluster } = await awaitStatus(learner.settings, { role: "follower", cluster: expect.anything() });
    const id = cluster?.members.find(({ isLearner }) => isLearner)?.id ?? "";
    const number: unknown = expect.any(Number);
    await awaitStatus(voter.settings, {
      role: "leader",
      version: expect.stringMatching(/^3\./),
      revision: 1,
      dbBytes: number,
      appliedIndex: number,
      traffic: { receivedBytes: { [id]: number } },
    });
    expect(await openProbe(voter.settings)()).toBe(true);
    expect(await openProbe(learner.settings)()).toBe(false);
    const member = { ...voter.settings.member, dataDir: learner.settings.member.dataDir };
    const mistaken = await readMemberStatus({ ...voter.settings, member }, signal);
    expect(mistaken).toMatchObject({ role: "unknown", cluster: undefined });
  },
);

test.for(selectPrograms("etcd 3.6", "etcd 3.4", "etcd 3.5", "etcd 3.7", "quorate node"))(
  "%s with mutual TLS and without a quorum has no fault",
  async ([, found], context) => {
    const [lab, [server]] = openLab(context, requireBoth(found, findProgram("openssl")));
    const { certFile, flags } = createTlsFlags(2);
    const { settings, start } = await planMember(lab, server, "a", "https", ...flags);
    start("b=https://127.0.0.1:2,");
    const status = await awaitStatus(settings, {
      role: expect.stringMatching(/^(?:starting|no-leader)$/),
      cluster: expect.anything(),
    });
    expect(status).toMatchObject({ fault: undefined, certificate: { file: certFile } });
  },
);

test("an expired certificate is named, and does not look like a lost quorum", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, findProgram("openssl")));
  const { certFile, flags } = createTlsFlags(-1);
  const { settings, start } = await planMember(lab, etcd, "a", "https", ...flags);
  await start().waitForOutput(READY);
  const { fault } = await awaitStatus(settings, { role: "unknown" });
  expect(fault?.problem).toContain(`${certFile} expired`);
  expect(await openProbe(settings)()).toBeUndefined();
});

test("a node that answers with 503 while its start fails is starting, and has no fault of its own", async (context) => {
  const [lab, server] = openLab(context, quorateNode);
  const { settings, start, clientUrl } = await planMember(lab, server, "a", "http");
  const member = start();
  await member.waitForOutput(READY);
  await member.stop();
  const failing = createServer((_, response) => response.writeHead(503).end());
  await once(failing.listen(Number(new URL(clientUrl).port), "127.0.0.1"), "listening");
  lab.onClose(() => failing.close().closeAllConnections());
  const asked = once(failing, "request");
  expect(await readMemberStatus(settings, signal)).toMatchObject({ role: "starting", fault: undefined });
  await asked;
});

test("a member with a separate HTTP port is read there, with its own certificate", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, findProgram("openssl")));
  const http = `--listen-client-http-urls=https://127.0.0.1:${await getFreePort()}`;
  const { settings, start } = await planMember(lab, etcd, "a", "https", http, ...createTlsFlags(2).flags);
  start();
  expect((await awaitStatus(settings, { role: "leader" })).traffic).toBeDefined();
  expect(await openProbe(settings)()).toBe(true);
});

test.for(
  selectPrograms("etcd 3.5", "etcd 3.4", "etcd 3.6", "etcd 3.7", "quorate node").flatMap(([name, found]) =>
    ["http", "https"].map((scheme) => ({ name, scheme, found })),
  ),
)(
  "$name with users serves a read over $scheme that it denies, and does not log each of them",
  async ({ scheme, found }, context) => {
    const [lab, [server]] = openLab(context, requireBoth(found, findProgram("openssl")));
    const { flags, client } = scheme === "https" ? createTlsFlags(2) : { flags: [], client: [] };
    const { settings, start, clientUrl } = await planMember(lab, server, "a", scheme, ...flags);
    const member = start();
    await awaitStatus(settings, { role: "leader" });
    const run = (...words: string[]) => etcdctl(lab, server, [clientUrl], "3", ...client, ...words);
    await run("user", "add", "root", "--no-password");
    await run("user", "grant-role", "root", "root");
    await run("auth", "enable");
    const check = openProbe(settings);
    for (let count = 0; count < 5; count++) expect(await check()).toBe(true);
    expect(member.output.match(/for permission check/g)?.length ?? 0).toBeLessThan(2);
  },
);
