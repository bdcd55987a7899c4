/** With the default flags, a token lasts as long as its cluster. A fleet keeps its discovery URL in a machine image for years. */
import { Resolver } from "node:dns/promises";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT, PROXY_READY, READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { STORE } from "#test/support/test-store.ts";

const ADDRESSES = ["10.0.1.10", "10.0.1.11", "10.0.1.12"];
const DAY_MS = 86_400_000;
const YEAR_MS = 365 * DAY_MS;

/** The service distrusts a jump of the system's clock, so this moves the monotonic clock along with it. */
function createRunningClock(lab: Lab) {
  const [file, preload] = [join(lab.dir, "skipped.txt"), join(lab.dir, "skip.mjs")];
  writeFileSync(file, "0");
  writeFileSync(
    preload,
    `import { readFileSync } from "node:fs";
for (const clock of [Date, performance]) {
  const now = clock.now.bind(clock);
  clock.now = () => now() + Number(readFileSync(${JSON.stringify(file)}, "utf8"));
}\n`,
  );
  const skip = (ms: number): void => {
    writeFileSync(`${file}.new`, String(ms));
    renameSync(`${file}.new`, file);
  };
  return { env: { NODE_OPTIONS: `--import=${pathToFileURL(preload).href}` }, skip };
}

test("a year later, new proxies start from the URL and clients find the cluster, but a token that never completed is gone", async (context) => {
  const [lab, [[, etcd], node]] = openLab(context, requireBoth(requireBoth(namespaces, etcd35), quorateNode));
  const place = await openNamespace(lab, { addresses: ADDRESSES, nameserver: "127.0.0.1" });
  const clock = createRunningClock(lab);
  // The tests' shared store cannot be reached from the namespace.
  const store =
    STORE === "etcd" ? await startMember(lab, etcd, { name: "store", flags: [], place }) : undefined;
  const storeFlags = store === undefined ? [] : [`--store-endpoints=${store.clientUrl}`];
  const service = await Quorate.start(lab, { place, env: clock.env, flags: storeFlags, dns: "127.0.0.1:53" });
  const etcdctl = (...args: readonly string[]) => lab.ok(etcd.etcdctl, [...PATIENT[3], ...args], { place });

  const url = await service.newToken();
  const flags = ["--discovery", url];
  const options = { flags, place, clientPort: 2379, peerPort: 2380 };
  await waitUntilReady(
    await Promise.all(
      ADDRESSES.map((host, at) => startMember(lab, etcd, { name: `infra${at}`, host, ...options })),
    ),
  );
  await etcdctl("--endpoints=10.0.1.10:2379", "put", "greeting", "hello");
  const domain = await service.fetchDomain(url);
  const abandoned = await service.newToken();
  await service.curl("--fail-with-body", "-XPUT", "-dvalue=alone=http://10.0.9.1:2380", `${abandoned}/a1`);

  clock.skip(YEAR_MS);
  await expect.poll(() => service.curl(abandoned)).toContain("Key not found");

  const etcdProxy = await startMember(lab, etcd, { name: "etcd-proxy", flags, place });
  const ourProxy = await startMember(lab, node, {
    name: "our-proxy",
    flags: [...flags, "--proxy=on"],
    place,
  });
  await etcdProxy.program.waitForOutput(PROXY_READY);
  await ourProxy.program.waitForOutput(new RegExp(`${READY.source}|${PROXY_READY.source}`));
  expect(await service.curl(`${etcdProxy.clientUrl}/v2/members`)).toContain("infra2");
  for (const way of [`--endpoints=${ourProxy.clientUrl}`, `--discovery-srv=${domain}`])
    expect(await etcdctl(way, "get", "--print-value-only", "greeting")).toMatch(/^hello$/m);
});

test("with --cluster-ttl, every kind of proxy postpones the expiry once a day, and a DNS query does not", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const clock = createRunningClock(lab);
  const flags = ["--cluster-ttl=720h", "--follow=off"];
  const service = await Quorate.start(lab, { env: clock.env, flags });
  const url = await service.newToken("size=1");
  const v2 = [`--discovery=${url}`];
  const v3 = [`--discovery-token=${new URL(url).pathname.slice(1)}`, `--discovery-endpoints=${service.url}`];
  await waitUntilReady([await startMember(lab, etcd, { name: "only", flags: v2 })]);
  const readExpiry = async (): Promise<number> => Date.parse((await service.status(url)).expires_at ?? "");
  const first = await readExpiry();

  clock.skip(10 * DAY_MS);
  const resolver = new Resolver();
  resolver.setServers([service.dns]);
  expect(await resolver.resolveSrv(`_etcd-server._tcp.${await service.fetchDomain(url)}`)).toHaveLength(1);
  expect(await readExpiry()).toBe(first);

  const proxies = [
    [etcd, [...v2, "--proxy=on"]],
    [etcd, v2],
    [node, [...v2, "--proxy=on"]],
    [node, v3],
  ] as const;
  for (const [at, [program, proxyFlags]] of proxies.entries()) {
    const skippedMs = (at + 1) * 20 * DAY_MS;
    clock.skip(skippedMs);
    await startMember(lab, program, { name: `proxy${at}`, flags: proxyFlags });
    await eventually(
      "the expiry is postponed",
      async () => (await readExpiry()) >= first + skippedMs || undefined,
    );
  }
  const last = await readExpiry();
  clock.skip(80.5 * DAY_MS);
  await service.curl("--fail-with-body", `${url}/_config/size`);
  expect(await readExpiry()).toBe(last);
});
