/**
 * The v3 discovery protocol with real clients. etcdctl imitates the calls of etcd 3.6, and quorate nodes find each
 * other with `--discovery-token` through this service, a real etcd, or a cluster of nodes.
 */
import { describe, expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd35,
  etcd36,
  etcd37,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import {
  etcdctl,
  listMemberNames,
  type Member,
  READY,
  REGISTERED,
  startAgain,
  startMember,
  startSingleMember,
  WAITING,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { getFreePort } from "#test/support/ports.ts";
import { STORE } from "#test/support/test-store.ts";

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

const getTokenPrefix = (token: string): string => `/_etcd/registry/${token}`;
const parseToken = (url: string): string => url.slice(url.lastIndexOf("/") + 1);

/**
 * Bootstraps three members from a token, and restarts the first. Returns that member's log output after the restart.
 */
async function bootstrapThree(
  lab: Lab,
  etcd: EtcdBinaries,
  node: EtcdBinaries,
  token: string,
  endpoints: string,
  whileWaiting: () => Promise<unknown> = () => Promise.resolve(),
): Promise<string> {
  const flags = ["--discovery-token", token, "--discovery-endpoints", endpoints];
  const first = await startMember(lab, node, { name: "m1", flags });
  await first.program.waitForOutput(WAITING);
  await whileWaiting();
  const others: Member[] = [];
  for (const name of ["m2", "m3"]) others.push(await startMember(lab, node, { name, flags }));
  const members = [first, ...others];
  await waitUntilReady(members);
  await etcdctl(lab, etcd, [first.clientUrl], "3", "put", "k", "v");
  expect(await etcdctl(lab, etcd, [others[1]?.clientUrl ?? ""], "3", "get", "k", "--print-value-only")).toBe(
    "v",
  );
  expect(await listMemberNames(lab, etcd, first)).toEqual(["m1", "m2", "m3"]);

  const late = await startMember(lab, node, { name: "late", flags: [...flags, "--discovery-fallback=exit"] });
  expect(await late.program.waitForExit()).toMatchObject({ code: 1 });
  expect(late.program.output).toContain("discovery: cluster is full");
  // A restarted member uses its log and skips discovery.
  await first.program.stop("SIGTERM");
  const again = await startMember(lab, node, { ...first, flags });
  await again.program.waitForOutput(READY);
  return again.program.output;
}

const IGNORED = "discovery token is ignored since cluster already initialized";

/** Starts a watch with etcdctl 3.5. */
function watch(lab: Lab, etcd: EtcdBinaries, endpoint: string, token: string, revision: number): Program {
  const range = [`${getTokenPrefix(token)}/members`, `${getTokenPrefix(token)}/membert`];
  // The service may be gone for a while before the client has connected.
  const args = ["--endpoints", endpoint, "--dial-timeout=60s", "watch", "--rev", String(revision), ...range];
  return lab.start("etcdctl watch", etcd.etcdctl, args);
}

const needed = requireBoth(etcd35, quorateNode);
/** The programs that support v3 discovery, each with an etcdctl. */
const KINDS = [
  ["a quorate node", needed],
  ["etcd 3.6", requireBoth(etcd35, etcd36)],
  ["etcd 3.7", requireBoth(etcd35, etcd37)],
] as const;

describe.concurrent("v3 discovery through quorate serve", () => {
  test.for(KINDS)("with %s, three members join and a fourth is rejected", async ([, found], context) => {
    const [lab, [etcd, node]] = openLab(context, found);
    const service = await sharedService(lab);
    const url = await service.newToken("size=3");
    expect(await bootstrapThree(lab, etcd, node, parseToken(url), service.url)).toContain(IGNORED);
    expect(await service.status(url)).toMatchObject({ size: 3, missing: 0 });
  });

  test.for(KINDS)("with %s, the log explains a URL given as the token", async ([, found], context) => {
    const [lab, [, node]] = openLab(context, found);
    const service = await sharedService(lab);
    const url = await service.newToken();
    const flags = ["--discovery-token", url, "--discovery-endpoints", service.url];
    const member = await startMember(lab, node, { name: "m1", flags });
    expect(await member.program.waitForExit()).toMatchObject({ code: 1 });
    expect(member.program.output).toContain(
      `expected a token, not a discovery URL; use --discovery-token ${parseToken(url)}`,
    );
  });

  test("serves etcd 3.6's calls, and a watch loses no event across a restart", async (context) => {
    const [lab, [etcd]] = openLab(context, needed);
    const service = await Quorate.start(lab, { flags: ["--follow=off"] });
    const ctl = async (...args: readonly string[]): Promise<string> =>
      etcdctl(lab, etcd, [service.url], "3", ...args);
    const token = "3F2504E0-4F89-41D3-9A0C-0305E82C3301";
    const folder = getTokenPrefix(token);
    await ctl("put", `${folder}/_config/size`, "2");
    expect(await ctl("get", `${folder}/_config/size`, "--print-value-only")).toBe("2");
    expect(await ctl("put", `${folder}/members/a1`, "m1=http://127.0.0.1:1")).toBe("OK");
    // Repeating the put, as after a lost response, changes nothing.
    expect(await ctl("put", `${folder}/members/a1`, "m1=http://127.0.0.1:1")).toBe("OK");
    const listed = JSON.parse(await ctl("get", "--prefix", `${folder}/members`, "-w", "json")) as {
      readonly header: { readonly revision: number };
      readonly kvs: readonly { readonly create_revision: number; readonly mod_revision: number }[];
    };
    expect(listed).toMatchObject({ header: { revision: 3 }, kvs: [{ create_revision: 3, mod_revision: 3 }] });
    const watching = watch(lab, etcd, service.url, token, 4);
    const late = watch(lab, etcd, service.url, token, 3);
    await late.waitForOutput(/m1=http/);
    // The client reconnects and resumes after the last revision that it saw.
    await service.restart("SIGKILL");
    await ctl("put", `${folder}/members/a2`, "m2=http://127.0.0.1:2");
    await watching.waitForOutput(/PUT\n.*\/members\/a2\nm2=http:\/\/127.0.0.1:2/);
    await late.waitForOutput(/PUT\n.*\/members\/a2\nm2=http:\/\/127.0.0.1:2/);
    expect(late.output.match(/m1=http/g)).toHaveLength(1);
    expect(watching.output).not.toMatch(/m1=|compacted|canceled/);
  });

  test("rejects a member that uses another protocol than the first member", async (context) => {
    const [lab, [etcd, node]] = openLab(context, needed);
    const service = await sharedService(lab);
    const v3First = await service.newToken("size=2");
    const v3Flags = (url: string): string[] => [
      "--discovery-token",
      parseToken(url),
      "--discovery-endpoints",
      service.url,
    ];
    const first = await startMember(lab, node, { name: "m1", flags: v3Flags(v3First) });
    await first.program.waitForOutput(REGISTERED);
    const second = await startMember(lab, etcd, { name: "m2", flags: ["--discovery", v3First] });
    expect(await second.program.waitForExit()).toMatchObject({ code: 1 });
    expect(second.program.output).toContain("used --discovery-token (v3)");

    const v2First = await service.newToken("size=2");
    const third = await startMember(lab, etcd, { name: "m3", flags: ["--discovery", v2First] });
    await third.program.waitForOutput(REGISTERED);
    const fourth = await startMember(lab, node, { name: "m4", flags: v3Flags(v2First) });
    expect(await fourth.program.waitForExit()).toMatchObject({ code: 1 });
    expect(fourth.program.output).toContain("used a discovery URL (v2)");
  });

  test("works over TLS with --discovery-cacert, and presents --discovery-cert with --discovery-key", async (context) => {
    const [lab, [etcd, node]] = openLab(context, needed);
    const authority = await makeAuthority(lab);
    const tls = { ...(await authority.issue("service", ["IP:127.0.0.1"])), ca: authority.ca };
    const service = await Quorate.start(lab, {
      tls,
      flags: ["--client-cert-auth", "--trusted-ca-file", tls.ca],
    });
    const token = "TLS";
    const files = ["--discovery-cert", tls.cert, "--discovery-key", tls.key, "--discovery-cacert", tls.ca];
    const flags = ["--discovery-token", token, "--discovery-endpoints", service.url];
    const ctl = ["--cert", tls.cert, "--key", tls.key, "--cacert", tls.ca];
    await etcdctl(lab, etcd, [service.url], "3", ...ctl, "put", `${getTokenPrefix(token)}/_config/size`, "1");
    const member = await startMember(lab, node, { name: "m1", flags: [...flags, ...files] });
    await member.program.waitForOutput(READY);
    const withoutCertificate = await startMember(lab, node, { name: "m2", flags });
    await withoutCertificate.program.waitForOutput(/failed to get cluster status from discovery service/);
    expect(await listMemberNames(lab, etcd, member)).toEqual(["m1"]);
  });
});

// These tests do not use the service.
if (STORE === "sqlite")
  describe.concurrent("v3 discovery through another server", () => {
    test("works with a real etcd that compacts its history while a node waits", async (context) => {
      const [lab, [etcd, node]] = openLab(context, needed);
      const registry = await startSingleMember(lab, etcd, "registry");
      const ctl = async (...args: readonly string[]): Promise<string> =>
        etcdctl(lab, etcd, [registry.clientUrl], "3", ...args);
      await ctl("put", `${getTokenPrefix("T")}/_config/size`, "3");
      const log = await bootstrapThree(lab, etcd, node, "T", registry.clientUrl, async () => {
        for (const value of ["1", "2", "3"]) await ctl("put", "other", value);
        await ctl("compact", "6");
        // The revision that the node watches gets compacted. etcd's own client would miss all further members.
        const again = await startAgain(lab, etcd, registry, { flags: [] });
        await again.program.waitForOutput(READY);
      });
      expect(log).toContain(IGNORED);
    });

    test("logs in to a real etcd as --discovery-user, and a wrong --discovery-password stops the node at once", async (context) => {
      const [lab, [etcd, node]] = openLab(context, needed);
      const registry = await startSingleMember(lab, etcd, "registry");
      const ctl = async (...args: readonly string[]): Promise<string> =>
        etcdctl(lab, etcd, [registry.clientUrl], "3", ...args);
      await ctl("put", `${getTokenPrefix("T")}/_config/size`, "1");
      await ctl("user", "add", "root:pw");
      await ctl("user", "grant-role", "root", "root");
      await ctl("auth", "enable");
      // Nothing listens at the first endpoint.
      const endpoints = `http://127.0.0.1:${await getFreePort()},${registry.clientUrl}`;
      const flags = [
        "--discovery-token",
        "T",
        "--discovery-endpoints",
        endpoints,
        "--discovery-user",
        "root",
      ];
      // On a busy machine, checking a password can take longer than the default of two seconds.
      flags.push("--discovery-dial-timeout=60s");
      const wrong = await startMember(lab, node, {
        name: "m1",
        flags: [...flags, "--discovery-password", "no"],
      });
      expect(await wrong.program.waitForExit()).toMatchObject({ code: 1 });
      expect(wrong.program.output).toContain(
        "etcdserver: authentication failed, invalid user ID or password",
      );
      const right = await startMember(lab, node, {
        name: "m1",
        flags: [...flags, "--discovery-password", "pw"],
      });
      await right.program.waitForOutput(READY);
    });

    test("works with a quorate node whose size key was set with etcdctl", async (context) => {
      const [lab, [etcd, node]] = openLab(context, needed);
      const registry = await startSingleMember(lab, node, "registry");
      await etcdctl(lab, etcd, [registry.clientUrl], "3", "put", `${getTokenPrefix("T")}/_config/size`, "3");
      expect(await bootstrapThree(lab, etcd, node, "T", registry.clientUrl)).toContain(IGNORED);
    });
  });
