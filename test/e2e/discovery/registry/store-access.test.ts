/** The service over each kind of store, with mutual TLS and a role that is restricted to the prefix. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { connectStore } from "#discovery/registry/etcd/connect-store.ts";
import type { Keyspace } from "#etcd-api/client/keyspace.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import {
  type EtcdBinaries,
  etcd35,
  etcd35Patched,
  findProgram,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { etcdctl, READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

/** The node has its own implementation of users and locks, so it is another story. */
const STORES = [
  ...selectPrograms("etcd 3.6", "etcd 3.5", "etcd 3.4", "etcd 3.7"),
  ...selectPrograms("quorate node"),
];

async function startSecured(lab: Lab, etcd: EtcdBinaries) {
  const authority = await makeAuthority(lab);
  const { ca } = authority;
  // The certificate names root, so a call that lacks the user's token would have too many rights.
  const { cert, key } = await authority.issue("root", ["IP:127.0.0.1"]);
  const tls = [`--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${ca}`, "--client-cert-auth"];
  const { program, clientUrl } = await startMember(lab, etcd, {
    name: "store",
    scheme: "https",
    flags: [...tls, "--peer-auto-tls", "--bcrypt-cost=4"],
  });
  await program.waitForOutput(READY);
  const ctl = (line: string): Promise<string> =>
    etcdctl(
      lab,
      etcd,
      [clientUrl],
      "3",
      `--cacert=${ca}`,
      `--cert=${cert}`,
      `--key=${key}`,
      ...line.split(" "),
    );
  await ctl("role add registry");
  await ctl("role grant-permission registry --prefix readwrite /quorate/");
  await ctl("role grant-permission registry --prefix read /read-only/");
  await ctl("user add front:secret");
  await ctl("user grant-role front registry");
  await ctl("user add root:root");
  await ctl("role add root");
  await ctl("user grant-role root root");
  await ctl("auth enable");
  const passwordFile = join(lab.dir, "password");
  writeFileSync(passwordFile, "secret\n");
  const access = {
    endpoints: clientUrl,
    cacert: ca,
    cert,
    key,
    user: "front",
    "password-file": passwordFile,
  };
  const flags = (changes = {}): string[] => [
    "--store=etcd",
    ...Object.entries({ ...access, ...changes })
      .filter(([, value]) => value !== "")
      .map(([name, value]) => `--store-${name}=${value}`),
  ];
  const connect = (changes = {}): Promise<Keyspace> =>
    connectStore(
      must(readServeOptions(flags(changes), {})?.etcd, () => "no store"),
      silentLogger,
      "write",
    );
  return { ctl, flags, connect, clientUrl };
}

test.concurrent.for(STORES)("the store can be %s with mutual TLS and auth", async ([, found], context) => {
  const [lab, etcd] = openLab(context, found);
  const { ctl, flags, connect, clientUrl } = await startSecured(lab, etcd);
  const mistakes = [
    [{ password: "wrong", "password-file": "" }, "check --store-user front and its password"],
    [{ "password-file": "absent" }, "cannot read --store-password-file absent"],
    [{ prefix: "/other" }, "grant-permission ROLE --prefix readwrite /other/"],
    [{ prefix: "/read-only" }, "grant-permission ROLE --prefix readwrite /read-only/"],
    [{ cacert: "" }, "set --store-cacert"],
    [{ cert: "", key: "" }, "--store-cert and --store-key"],
    [{ endpoints: clientUrl.replace("127.0.0.1", "localhost") }, "is in etcd's certificate"],
  ] as const;
  await Promise.all(
    mistakes.map(async ([changes, advice]) => expect(await connect(changes).catch(String)).toContain(advice)),
  );

  const service = await Quorate.start(lab, { flags: flags() });
  const url = await service.newToken();
  const keyspace = await connect();
  lab.onClose(() => keyspace.close());
  // Deleting the user invalidates its tokens.
  await ctl("user delete front");
  await ctl("user add front:secret");
  await ctl("user grant-role front registry");
  // A client that tried to log in meanwhile waits for two seconds before it tries again.
  await eventually("the service has logged in again", () => service.curl("--fail-with-body", "/health"));
  await service.newToken();
  const poll = service.curl(`${url}?wait=true&recursive=true&waitIndex=3`);
  await service.curl(
    "--fail-with-body",
    "-XPUT",
    "-d",
    "value=a=http://10.0.0.1:2380",
    `${url}/a?prevExist=false`,
  );
  expect(await poll).toContain("a=http://10.0.0.1:2380");
  expect(service.program.output).not.toContain("secret");

  await eventually("the client has logged in again", () =>
    keyspace.range({ key: "/quorate/test" }, WAIT_TIMEOUT_MS),
  );
  const lock = must(await keyspace.tryLock("/quorate/test", 600, WAIT_TIMEOUT_MS), () => "the lock is taken");
  const isHeld = async (): Promise<boolean> =>
    (await keyspace.txn({ compare: [lock.fence], success: [] }, WAIT_TIMEOUT_MS)).succeeded;
  expect([await isHeld(), await keyspace.tryLock("/quorate/test", 600, WAIT_TIMEOUT_MS)]).toEqual([
    true,
    undefined,
  ]);
  await lock.release();
  expect(await isHeld()).toBe(false);
});

// etcd 3.5.28 to 31 deny the status to this user. Without ETCD_35_PATCHED, the test uses the ordinary etcd 3.5.
test("a user without the root role can measure the store", async (context) => {
  const [lab, etcd] = openLab(context, etcd35Patched);
  const keyspace = await (await startSecured(lab, etcd)).connect();
  lab.onClose(() => keyspace.close());
  const space = await keyspace.space?.(WAIT_TIMEOUT_MS);
  expect(space?.capacity).toBe(2 ** 31);
  expect(space?.used).toBeGreaterThan(0);
});

test("a watch that is far behind fails instead of receiving all that it has missed in one message", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const keyspace = await (await startSecured(lab, etcd)).connect();
  lab.onClose(() => keyspace.close());
  const put = { type: "put", key: "/quorate/large", value: "x".repeat(1_000_000) } as const;
  for (let n = 0; n < 10; n++) await keyspace.txn({ compare: [], success: [put] }, WAIT_TIMEOUT_MS);
  const countEvents = async (revision: number): Promise<number> => {
    for await (const events of keyspace.watch({ key: put.key }, revision, new AbortController().signal))
      if (events.length > 0) return events.length;
    return 0;
  };
  await expect(countEvents(2)).rejects.toMatchObject({ outcome: "rejected", code: Code.resourceExhausted });
  expect(await countEvents(9)).toBe(3);
});

test("the service follows the records of --store-srv when the store moves to another port", async (context) => {
  const [lab, [[etcd, dnsmasq]]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, findProgram("dnsmasq")), namespaces),
  );
  const place = await openNamespace(lab, { nameserver: "127.0.0.1", hosts: ["127.0.0.1 a.store.test"] });
  const startAt = async (clientPort: number) => {
    const record = `--srv-host=_etcd-client._tcp.store.test,a.store.test,${clientPort}`;
    const dns = lab.start(
      "dnsmasq",
      dnsmasq,
      ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--local=/test/", record],
      { place },
    );
    const { program } = await startMember(lab, etcd, {
      name: "store",
      flags: [],
      place,
      clientPort,
      peerPort: 2380,
    });
    await Promise.all([dns.waitForOutput(/started/), program.waitForOutput(READY)]);
    return [dns, program];
  };
  const first = await startAt(2379);
  const service = await Quorate.start(lab, { place, flags: ["--store=etcd", "--store-srv=store.test"] });
  await service.newToken();
  await Promise.all(first.map((program) => program.stop("SIGKILL")));
  await startAt(3379);
  await eventually("the service has found the store", () => service.curl("--fail-with-body", "/readyz"));
  expect(await service.newToken()).toContain(service.url);
});
