/** Real etcd that has booted from a DNS token, with the tools that an operator uses on it, and across an upgrade. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { containing, runDoctor } from "#test/e2e/cli/doctor/examine.ts";
import { etcd35, previousNode, QUORATE, requireBoth, requireFound } from "#test/support/lab/binaries.ts";
import { type Member, PATIENT, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const ADDRESSES = ["10.0.1.10", "10.0.1.11", "10.0.1.12"];
const SPARE = "10.0.1.13";
const ENDPOINT = "http://10.0.1.10:2379";
const MEMBERS = `size=3&${ADDRESSES.map((address, at) => `member=infra${at}=http://${address}:2380`).join("&")}`;

async function openSite(context: TestContext) {
  const [lab, [, etcd]] = openLab(context, requireBoth(namespaces, etcd35));
  const place = await openNamespace(lab, { addresses: [...ADDRESSES, SPARE], nameserver: "127.0.0.1" });
  const adminKeyFile = join(lab.dir, "admin.key");
  writeFileSync(adminKeyFile, "ops 5d1c9e07b3a84f62c07e91ab48d3f625\n", { mode: 0o600 });
  let members: readonly Member[] = [];
  return {
    adminKeyFile,
    serve: (binary = QUORATE) =>
      Quorate.start(lab, {
        binary,
        place,
        flags: ["--dns-allow-domain=example.com", `--admin-key=${adminKeyFile}`],
        port: 8087,
        dns: "127.0.0.1:53",
      }),
    /** Starts the members, or kills and restarts them. Each is only ready once it has reached a leader. */
    startAll: async (domain: string, addresses = ADDRESSES): Promise<void> => {
      await Promise.all(members.map(({ program }) => program.stop("SIGKILL")));
      const options = { place, clientPort: 2379, peerPort: 2380, flags: ["--discovery-srv", domain] };
      members = await Promise.all(
        addresses.map((host, at) => startMember(lab, etcd, { name: `infra${at}`, host, ...options })),
      );
      await waitUntilReady(members);
    },
    etcdctl: (...args: string[]) =>
      lab.ok(etcd.etcdctl, ["--endpoints", ENDPOINT, ...PATIENT[3], ...args], { place }),
    quorate: (...args: string[]) => lab.run(QUORATE, args, { place }),
    doctor: (...args: string[]) => runDoctor(lab, args, { place }),
  };
}

test.concurrent("a cluster that booted from the names of the previous release restarts after the upgrade, an edit and a restored token", async (context) => {
  const { serve, startAll, etcdctl, quorate, adminKeyFile } = await openSite(context);
  const old = await serve(requireFound(context, previousNode).etcd);
  const url = await old.newToken(MEMBERS);
  const domain = await old.fetchDomain(url);
  await startAll(domain);
  await etcdctl("put", "greeting", "hello");
  const peerUrl = /infra2, (http:\/\/\w+\.dns\S+),/.exec(await etcdctl("member", "list"))?.[1];

  await old.program.stop("SIGTERM");
  const service = await serve();
  await startAll(domain);

  const moved = await service.curl("-XPUT", `-durl=http://${SPARE}:2380`, `${url}/members/infra2`);
  expect(JSON.parse(moved)).toMatchObject({ change: "moved", published_url: peerUrl });
  await service.restart("SIGKILL");
  await startAll(domain, ADDRESSES.with(2, SPARE));
  expect(await etcdctl("get", "--print-value-only", "greeting")).toBe("hello");

  await service.loseRegistry();
  const members = ADDRESSES.with(2, SPARE).map((address, at) => `infra${at}=http://${address}:2380`);
  const restored = await quorate("token", "restore", url, ...members, `--access-key-file=${adminKeyFile}`);
  expect(restored).toMatchObject({ code: 0, output: containing(`DNS domain: ${domain}`) });
  await startAll(domain, ADDRESSES.with(2, SPARE));
  expect(await etcdctl("get", "--print-value-only", "greeting")).toBe("hello");
});

test.concurrent("the same two requests create a cluster's names, swap two addresses, and undo the loss of the registry", async (context) => {
  const { serve, startAll, etcdctl } = await openSite(context);
  const service = await serve();
  const apply = async (addresses: readonly string[]): Promise<string> => {
    const list = addresses.map((address, at) => `-dmember=infra${at}=http://${address}:2380`);
    const key = "-HIdempotency-Key: b3a84f625d1c9e07c07e91ab48d3f625";
    const url = await service.curl("--fail-with-body", key, ...list, "/new");
    await service.curl("--fail-with-body", "-XPUT", ...list, `${url}/members`);
    return service.fetchDomain(url);
  };
  const domain = await apply(ADDRESSES);
  await startAll(domain);
  await etcdctl("put", "greeting", "hello");

  const swapped = ADDRESSES.toReversed();
  expect(await apply(swapped)).toBe(domain);
  await startAll(domain, swapped);

  await service.loseRegistry();
  expect(await apply(swapped)).toBe(domain);
  await startAll(domain, swapped);
  expect(await etcdctl("get", "--print-value-only", "greeting")).toBe("hello");
  expect(await service.curl(`http://client.${domain}:2379/health`)).toContain('"health":"true"');
});

test.concurrent("doctor compares a DNS token with its cluster, and adopt leaves the members their names", async (context) => {
  const { serve, startAll, etcdctl, quorate, doctor } = await openSite(context);
  const service = await serve();
  const domain = "e.example.com";
  const url = await service.newToken(`${MEMBERS}&domain=${domain}`);
  await startAll(domain);
  expect(await quorate("ctl", "--dial-timeout=60s", `--discovery=${url}`, "put", "a", "b")).toMatchObject({
    output: "OK\n",
  });
  expect(await doctor("--", "etcd", `--discovery=${url}`)).toHaveProperty("token_needs_srv");

  await quorate("token", "set-member", url, `infra3=http://${SPARE}:2380`);
  await quorate("token", "remove-member", url, "infra2");
  const difference = expect.stringMatching(
    /infra3.e.example.com:2380 is not a member; infra2 .*has no record/,
  ) as string;
  expect(await doctor(domain)).toMatchObject({ srv_outdated: difference });
  expect(await doctor(url)).toMatchObject({ srv_outdated: difference });
  await quorate("token", "remove-member", url, "infra3");
  await quorate("token", "set-member", url, "infra2=http://10.0.1.12:2380");
  expect(await doctor(url)).toEqual({});
  expect(await quorate("status", url)).toMatchObject({
    code: 0,
    output: containing("http://10.0.1.12:2380"),
  });

  const adopt = ["adopt", `--endpoints=${ENDPOINT}`, `--server=${service.url}`];
  expect(await quorate(...adopt)).toMatchObject({
    code: 0,
    output: containing(`still depend on names that this token does not publish: infra0.${domain}, `),
  });
  await service.curl("-XDELETE", url);
  expect(await quorate(...adopt, `--domain=${domain}`)).toMatchObject({
    code: 2,
    output: containing("would leave the members' names without addresses"),
  });
  // The guide that the error names says to create the token again.
  await service.newToken(`${MEMBERS}&domain=${domain}`);
  await startAll(domain);
  expect(await etcdctl("get", "--print-value-only", "a")).toBe("b");
});
