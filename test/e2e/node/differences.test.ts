/**
 * Tests the differences in `docs/reference/compatibility.md`, together with `v3/safer.test.ts`. These cases crash a real etcd,
 * leave it unrecoverable or make members diverge. Each test also shows quorate's behaviour.
 */
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type EtcdBinaries, etcd34, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import {
  type Member,
  PROXY_READY,
  READY,
  startAgain,
  startMember,
  startSingleMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { prepareCustomToken, Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";
import { type Message, RawClient } from "./v3/errors/client.ts";

const KV = "etcdserverpb.KV";
const AUTH = "etcdserverpb.Auth";
const ALARM = "etcdserverpb.Maintenance/Alarm";
const DOWNGRADE = "etcdserverpb.Maintenance/Downgrade";
const VALIDATE = 0;
const ENABLE = 1;
const CANCEL = 2;
const GET = 0;
const ACTIVATE = 1;
const DEACTIVATE = 2;
const NOSPACE = 1;
const CORRUPT = 2;

const b64 = (text: string): string => Buffer.from(text, "latin1").toString("base64");

function connect(lab: Lab, { clientPort }: Pick<Member, "clientPort">): RawClient {
  const client = new RawClient(`127.0.0.1:${clientPort}`);
  lab.onClose(() => client.close());
  return client;
}

/** Sends a request that must succeed. */
async function mustCall(client: RawClient, name: string, message: Message = {}): Promise<Message> {
  const { line, message: response } = await client.call(name, message);
  if (response === undefined) throw new Error(`${name}: ${line}`);
  return response;
}

/** Drops the fields from a response line. */
const short = ({ line }: { readonly line: string }): string => line.replace(/^OK .*/, "OK");

/** Enables auth with the user `root` and the password `secret`. */
async function enableAuth(client: RawClient): Promise<void> {
  await mustCall(client, `${AUTH}/UserAdd`, { name: "root", password: "secret" });
  await mustCall(client, `${AUTH}/RoleAdd`, { name: "root" });
  await mustCall(client, `${AUTH}/UserGrantRole`, { user: "root", role: "root" });
  await mustCall(client, `${AUTH}/AuthEnable`);
}

/** A member that a request has crashed also crashes at every restart, because the request is in its log. */
async function expectCrashLoop(lab: Lab, etcd: EtcdBinaries, member: Member): Promise<void> {
  expect((await member.program.waitForExit()).code).not.toBe(0);
  const again = await startAgain(lab, etcd, member, { flags: [] });
  expect((await again.program.waitForExit()).code).not.toBe(0);
}

describe("quorate rejects a request that crashes etcd at every start", () => {
  const delA = { requestDeleteRange: { key: b64("a"), rangeEnd: b64("\0") } };
  const keepA = { requestPut: { key: b64("a"), ignoreValue: true } };
  test.for([
    {
      name: "an open-ended delete with an ignore_value put in one transaction",
      path: `${KV}/Txn`,
      message: { success: [delA, keepA] },
      refusal: "3 etcdserver: duplicate key given in txn request",
    },
    {
      name: "an alarm of an unknown type",
      path: ALARM,
      message: { action: ACTIVATE, memberID: "1", alarm: 7 },
      refusal: "3 etcdserver: invalid alarm",
    },
  ])("$name", async ({ path, message, refusal: rejection }, context) => {
    const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
    const [theirs, ours] = await Promise.all([
      startSingleMember(lab, etcd, "etcd"),
      startSingleMember(lab, quorate, "quorate"),
    ]);
    const their = connect(lab, theirs);
    const our = connect(lab, ours);
    await Promise.all([their, our].map(async (client) => mustCall(client, `${KV}/Put`, { key: b64("a") })));
    expect(short(await our.call(path, message))).toBe(rejection);
    await mustCall(our, `${KV}/Put`, { key: b64("a") });
    expect(short(await their.call(path, message))).not.toBe("OK");
    await expectCrashLoop(lab, etcd, theirs);
  });
});

describe("in a cluster with etcd 3.4", () => {
  interface Pair {
    readonly older: ClusterMember;
    readonly client: RawClient;
    readonly oldClient: RawClient;
  }

  async function foundPair(lab: Lab, first: EtcdBinaries, old: EtcdBinaries): Promise<Pair> {
    const { members } = await Cluster.found(lab, [first, old]);
    const [newer, older] = members;
    if (newer === undefined || older === undefined) throw new Error("too few members");
    return { older, client: connect(lab, newer), oldClient: connect(lab, older) };
  }

  test("AuthStatus sent to etcd 3.5 crashes the older member permanently; sent to quorate it does not", async (context) => {
    const [lab, [old, etcd]] = openLab(context, requireBoth(etcd34, etcd35));
    // A second lab is needed, because the members of both clusters have the same name.
    const [other, quorate] = openLab(context, quorateNode);
    const [theirs, ours] = await Promise.all([foundPair(lab, etcd, old), foundPair(other, quorate, old)]);
    expect(await mustCall(ours.client, `${AUTH}/AuthStatus`)).toMatchObject({ authRevision: "1" });
    await mustCall(ours.oldClient, `${KV}/Put`, { key: b64("a") });
    void theirs.client.call(`${AUTH}/AuthStatus`, {});
    await expectCrashLoop(lab, old, theirs.older);
  });

  test("a user added through etcd 3.5 has no password on the older member; through quorate it has", async (context) => {
    const [lab, [old, etcd]] = openLab(context, requireBoth(etcd34, etcd35));
    // A second lab is needed, because the members of both clusters have the same name.
    const [other, quorate] = openLab(context, quorateNode);
    const [theirs, ours] = await Promise.all([foundPair(lab, etcd, old), foundPair(other, quorate, old)]);
    const logIn = async ({ client, oldClient }: Pair, password: string): Promise<string> => {
      await enableAuth(client);
      return short(await oldClient.call(`${AUTH}/Authenticate`, { name: "root", password }));
    };
    expect(await logIn(ours, "secret")).toBe("OK");
    expect(await logIn(theirs, "secret")).toBe(
      "3 etcdserver: authentication failed, invalid user ID or password",
    );
    expect(short(await theirs.oldClient.call(`${AUTH}/Authenticate`, { name: "root", password: "" }))).toBe(
      "OK",
    );
  });
});

test("during an alarm, an anonymous AuthDisable takes effect on etcd members but not on quorate", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const { members } = await Cluster.found(lab, [quorate, etcd]);
  const clients = members.map((member) => connect(lab, member));
  const [our, their] = clients;
  if (our === undefined || their === undefined) throw new Error("too few members");
  const alarm = { action: ACTIVATE, memberID: "1", alarm: NOSPACE };
  await mustCall(their, ALARM, alarm);
  await enableAuth(our);
  const nobody = "3 etcdserver: user name is empty";
  expect(short(await our.call(ALARM, alarm))).toBe(nobody);
  expect(short(await our.call(`${AUTH}/AuthDisable`, {}))).toBe(nobody);
  await mustCall(their, `${AUTH}/AuthDisable`);
  const range = { key: b64("a") };
  expect(short(await their.call(`${KV}/Range`, range))).toBe("OK");
  expect(short(await our.call(`${KV}/Range`, range))).toBe(nobody);
});

test("while a downgrade is enabled, etcd 3.5 cannot restart; quorate can, and can cancel it", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const restartDuringDowngrade = async (kind: EtcdBinaries): Promise<Member> => {
    const member = await startSingleMember(lab, kind, kind.version.replaceAll(".", "-"));
    const client = connect(lab, member);
    // etcd carries the request out but responds with a timeout.
    void client.call(DOWNGRADE, { action: ENABLE, version: "3.4.0" });
    await eventually("it is enabled", async () => {
      const { line } = observe(await client.call(DOWNGRADE, { action: VALIDATE, version: "3.4.0" }));
      return line === "9 etcdserver: cluster has a downgrade job in progress" ? true : undefined;
    });
    // etcd commits its database after 100 ms or on a clean shutdown.
    await member.program.stop();
    return startAgain(lab, kind, member, { flags: [] });
  };
  const [theirs, ours] = await Promise.all([restartDuringDowngrade(etcd), restartDuringDowngrade(quorate)]);
  expect(await theirs.program.waitForExit()).toMatchObject({ code: 1 });
  expect(theirs.program.output).toContain("not allowed to join when downgrade is enabled");
  await ours.program.waitForOutput(/a downgrade of the cluster is enabled/);
  await ours.program.waitForOutput(READY);
  await mustCall(connect(lab, ours), DOWNGRADE, { action: CANCEL });
});

test("when one of two alarms is cleared, etcd stops enforcing the other; quorate does not", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const putAfter = async (kind: EtcdBinaries): Promise<string> => {
    const client = connect(lab, await startSingleMember(lab, kind, kind.version.replaceAll(".", "-")));
    await mustCall(client, ALARM, { action: ACTIVATE, memberID: "1", alarm: CORRUPT });
    await mustCall(client, ALARM, { action: ACTIVATE, memberID: "1", alarm: NOSPACE });
    await mustCall(client, ALARM, { action: DEACTIVATE, memberID: "1", alarm: NOSPACE });
    expect(await mustCall(client, ALARM, { action: GET })).toMatchObject({ alarms: [{ alarm: "CORRUPT" }] });
    return short(await client.call(`${KV}/Put`, { key: b64("a") }));
  };
  expect(await Promise.all([putAfter(etcd), putAfter(quorate)])).toEqual([
    "OK",
    "15 etcdserver: corrupt cluster",
  ]);
});

test("a token of size 0 crashes etcd; a node reports it, and the service refuses to create it", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd34, quorateNode));
  const registry = await startSingleMember(lab, etcd, "registry");
  const discovery = await prepareCustomToken(lab, registry.clientUrl, "none", 0);
  const flags = ["-discovery", discovery];
  const theirs = await startMember(lab, etcd, { name: "etcd", flags });
  expect(await theirs.program.waitForExit()).toMatchObject({ code: 2 });
  expect(theirs.program.output).toContain("nil pointer dereference");
  const ours = await startMember(lab, quorate, { name: "quorate", flags });
  expect(await ours.program.waitForExit()).toMatchObject({ code: 1 });
  expect(ours.program.output).toContain("size");
  const service = await Quorate.start(lab, { flags: ["--allow-custom-tokens"] });
  await expect(service.createCustomToken("none", 0)).rejects.toThrow("size");
});

describe.each(selectPrograms("etcd 3.5", "etcd 3.4"))("%s", (_name, found) => {
  test("cannot restart as a proxy after finding the cluster full; a quorate node can", async (context) => {
    const [lab, [etcd, quorate]] = openLab(context, requireBoth(found, quorateNode));
    const service = await Quorate.start(lab);
    const flags = ["-discovery", await service.newToken("size=1")];
    await (await startMember(lab, etcd, { name: "member", flags })).program.waitForOutput(READY);
    const start = async (kind: EtcdBinaries): Promise<Member> => {
      const proxy = await startMember(lab, kind, { name: `of-${kind.version.replaceAll(".", "-")}`, flags });
      await proxy.program.waitForOutput(PROXY_READY);
      await proxy.program.stop("SIGTERM");
      return startAgain(lab, kind, proxy, { flags: [] });
    };
    const theirs = await start(etcd);
    const ours = await start(quorate);
    await ours.program.waitForOutput(PROXY_READY);
    expect((await theirs.program.waitForExit()).code).toBe(1);
    expect(theirs.program.output).toMatch(/invalid datadir.*[Bb]oth member and proxy directories exist/);
  });
});

test("etcd accepts a 1024-bit RSA key for JWTs; quorate rejects it", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 1024 });
  const pub = join(lab.dir, "pub");
  const priv = join(lab.dir, "priv");
  writeFileSync(pub, publicKey.export({ type: "spki", format: "pem" }));
  writeFileSync(priv, privateKey.export({ type: "pkcs8", format: "pem" }));
  const start = async (kind: EtcdBinaries): Promise<Member> => {
    const name = kind.version.replaceAll(".", "-");
    const peerPort = await getFreePort();
    const token = `jwt,sign-method=RS256,pub-key=${pub},priv-key=${priv}`;
    const flags = ["--initial-cluster", `${name}=http://127.0.0.1:${peerPort}`, "--auth-token", token];
    return startMember(lab, kind, { name, peerPort, flags });
  };
  await waitUntilReady([await start(etcd)]);
  const { program } = await start(quorate);
  expect(await program.waitForExit()).toMatchObject({ code: 1 });
  expect(program.output).toContain("it has 1024 bits; use at least 2048");
});
