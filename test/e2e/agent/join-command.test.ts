/** How `quorate join` starts a real etcd: its process, its settings and its credentials. */

import { existsSync, readlinkSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { identifyProcess } from "#agent/member/process/orphan.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { type EtcdBinaries, etcd34, etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import {
  etcdctl,
  listMemberNames,
  READY,
  REGISTERED,
  startAgain,
  startMember,
  startSingleMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually, observe, retryUntilAccepted } from "#test/support/lab/eventually.ts";
import { chooseUrlFlag, PASS_TRIAL } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { Quorate, withoutSecret } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { getFreePort } from "#test/support/ports.ts";
import { signWith } from "#test/support/sign-for-service.ts";

const PROMOTED = /promoted the learner/;
const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

function wrapInJoin(etcd: EtcdBinaries, url: string, ...flags: string[]): EtcdBinaries {
  return {
    ...etcd,
    etcd: QUORATE,
    command: ["join", chooseUrlFlag(url), url, "--replace-after=1s", ...flags, "--", etcd.etcd],
  };
}

async function waitForReport(joinUrl: string): Promise<void> {
  const read = async (): Promise<string> => (await fetch(`${withoutSecret(joinUrl)}?signed`)).text();
  await eventually(
    "the cluster has reported",
    async () => observe(await read()).includes('"report":') || undefined,
  );
}

test.for(["open", "signed"])(
  "a founder under join resumes after a crash, is the parent of etcd, and never starts without its data (%s token)",
  async (kind, context) => {
    const [lab, plain] = openLab(context, etcd34);
    const service = await sharedService(lab);
    const url = await (kind === "open" ? service.newToken("size=2") : service.newSignedToken(2));
    const etcd = wrapInJoin(plain, url);
    const crashed = await startMember(lab, etcd, { name: "a", flags: [] });
    await crashed.program.waitForOutput(kind === "open" ? REGISTERED : /1 of 2 founders have registered/);
    await crashed.program.stop("SIGKILL");
    const b = await startMember(lab, etcd, { name: "b", flags: [] });
    await b.program.waitForOutput(
      kind === "open" ? /"starting etcd"/ : /a majority of the founders must reach/,
    );
    const a = await startAgain(lab, etcd, crashed, { flags: [] });
    await waitUntilReady([a, b]);
    const child = await lab.ok("pgrep", ["-P", `${a.program.pid}`]);
    expect(readlinkSync(`/proc/${child}/exe`)).toBe(realpathSync(plain.etcd));

    const proxy = await startMember(lab, wrapInJoin(plain, url, "--discovery-fallback=proxy"), {
      name: "c",
      flags: [],
    });
    await proxy.program.waitForOutput(/ready to proxy/);
    const status = await fetch(`${kind === "open" ? url : withoutSecret(url)}?status`);
    expect(await status.json()).toMatchObject({ proxy_count: kind === "open" ? 1 : 0 });
    await eventually(
      "the proxy forwards",
      async () => observe(await fetch(`${proxy.clientUrl}/v2/members`)).ok || undefined,
    );

    await Promise.all([a, b, proxy].map(({ program }) => program.stop("SIGKILL")));
    await expect.poll(() => identifyProcess(Number(child))).toBeUndefined();
    rmSync(join(a.dataDir, "member/wal"), { recursive: true });
    const empty = await startAgain(lab, etcd, a, { flags: [] });
    await empty.program.waitForOutput(kind === "open" ? /quorate adopt/ : /cannot reach the cluster/);
    expect(empty.program.output).not.toContain("starting etcd");
  },
);

test("join as process 1 stays etcd's parent, and works with a configuration file", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, namespaces));
  const url = await (await sharedService(lab)).newSignedToken(1);
  const peer = `http://127.0.0.1:${await getFreePort()}`;
  const client = `http://127.0.0.1:${await getFreePort()}`;
  const urls = `listen-peer-urls: ${peer}\ninitial-advertise-peer-urls: ${peer}\nlisten-client-urls: ${client}\nadvertise-client-urls: ${client}\n`;
  writeFileSync(join(lab.dir, "etcd.yaml"), `name: a\ndiscovery: ${url}\n${urls}`);
  const container = lab.start("container", "unshare", [
    "-r",
    "--pid",
    "--kill-child",
    QUORATE,
    "join",
    "--",
    etcd.etcd,
    "--config-file=etcd.yaml",
  ]);
  await waitForReport(url);
  const first = await lab.ok("pgrep", ["-P", `${container.pid}`]);
  expect(await lab.ok("pgrep", ["-c", "-P", first])).toBe("1");
  process.kill(Number(first), "SIGTERM");
  expect(await container.waitForExit()).toEqual({ code: 0, signal: null });
  expect(container.output).toContain("closed etcd server");
});

test("with TLS and auth, a restarted join finishes a promotion while the service is down", async (context) => {
  const [lab, plain] = openLab(context, etcd34);
  const url = await (await sharedService(lab)).newSignedToken();
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("member", ["IP:127.0.0.1"]);
  const files = [`cert-file=${cert}`, `key-file=${key}`, `trusted-ca-file=${authority.ca}`];
  const flags = [...files.flatMap((flag) => [`--${flag}`, `--peer-${flag}`]), "--bcrypt-cost=4"];
  const tls = [`--cacert=${authority.ca}`, `--cert=${cert}`, `--key=${key}`];
  const options = { flags, scheme: "https", env: { ETCDCTL_USER: "root:secret" } } as const;
  const etcd = wrapInJoin(plain, url, ...tls);
  const start = (name: string): ReturnType<typeof startMember> =>
    startMember(lab, etcd, { ...options, name });
  const [a, b, c] = await Promise.all([start("a"), start("b"), start("c")]);
  await waitUntilReady([a, b, c]);
  await waitForReport(url);
  const ctl = (line: string): Promise<string> =>
    etcdctl(lab, plain, [a.clientUrl], "3", ...tls, ...line.split(" "));
  await ctl("user add root:secret");
  await ctl("auth enable");
  await c.program.stop("SIGKILL");
  // A dry run does not wait for the election that follows if c was the leader.
  await retryUntilAccepted(/leader changed/, () => ctl("--user=root:secret get key"));

  const dry = await startMember(lab, wrapInJoin(plain, url, ...tls, "--dry-run"), { ...options, name: "d" });
  await dry.program.waitForOutput(/^Decision: .*\bc \(\w+\)/);
  expect(existsSync(dry.dataDir)).toBe(false);

  // This script pauses the agent, so that it cannot promote its member.
  const script = join(lab.dir, "etcd-alone");
  // A paused agent does not pass the log on.
  const log = join(lab.dir, "etcd-alone.log");
  writeFileSync(script, `#!/bin/sh\n${PASS_TRIAL}\nkill -STOP $PPID\nexec ${plain.etcd} "$@" 2> ${log}\n`, {
    mode: 0o755,
  });
  const learner = await startMember(lab, wrapInJoin({ ...plain, etcd: script }, url, ...tls), {
    ...options,
    name: "d",
  });
  await eventually("the learner serves", async () => READY.exec(await readFile(log, "utf8")) ?? undefined);
  await learner.program.stop("SIGKILL");
  const unreachable = url.replace(/:\d+/, `:${await getFreePort()}`);
  const d = await startMember(lab, wrapInJoin(plain, unreachable, ...tls), {
    ...options,
    ...learner,
  });
  await d.program.waitForOutput(PROMOTED);
  expect((await ctl("--user=root:secret member list")).match(/, [abd], .*false$/gm)).toHaveLength(3);
  expect(learner.program.output + d.program.output).not.toContain("secret");
});

test("join neither follows a report to another cluster nor sends it the password", async (context) => {
  const [lab, plain] = openLab(context, etcd34);
  const other = await startSingleMember(lab, plain, "other");
  const service = await sharedService(lab);
  const { ca } = await makeAuthority(lab);
  const clusterId = (await fetch(`${other.peerUrl}/members`)).headers.get("x-etcd-cluster-id") ?? "";
  const member = {
    id: "1",
    name: "old",
    peerUrls: [other.peerUrl],
    clientUrls: [other.clientUrl],
    isLearner: false,
  };
  const reportAs = async (id: string): Promise<string> => {
    const key = new TokenKey();
    const order = { time: Date.now(), generation: 1, sequence: 1 };
    const report = signWith(key, { purpose: "report", ...order, size: 1, clusterId: id, members: [member] });
    await service.curl("--fail-with-body", "--json", JSON.stringify(report), `/${key.token}?signed`);
    return formatJoinUrl(service.url, key);
  };
  // The new owner of a member's address can also pretend to have the right cluster ID.
  const [outdated, url] = await Promise.all([reportAs("1"), reportAs(clusterId)]);
  const trusting = ["--user=root:secret", `--cacert=${ca}`];
  const [misled, withPassword, withPeerTls] = await Promise.all([
    startMember(lab, wrapInJoin(plain, outdated), { name: "a", flags: [] }),
    startMember(lab, wrapInJoin(plain, url, ...trusting), { name: "b", flags: [] }),
    startMember(lab, wrapInJoin(plain, url, ...trusting), {
      name: "c",
      scheme: "https",
      flags: ["--auto-tls", "--peer-auto-tls"],
    }),
  ]);
  await misled.program.waitForOutput(
    new RegExp(`belongs to cluster ${clusterId}, not to the token's cluster`),
  );
  await withPassword.program.waitForOutput(/does not use TLS, so the password cannot be sent/);
  await withPeerTls.program.waitForOutput(/has no TLS, unlike this machine's peer URL/);
  const metrics = await (await fetch(`${other.clientUrl}/metrics`)).text();
  expect(metrics).toMatch(/^grpc_server_started_total\{grpc_method="Authenticate".* 0$/m);
  expect(await listMemberNames(lab, plain, other)).toEqual(["other"]);
});
