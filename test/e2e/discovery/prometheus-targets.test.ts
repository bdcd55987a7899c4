/** Prometheus finds a real cluster through the service, with the scrape configuration of the documentation. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { STEADY } from "#test/support/lab/cluster.ts";
import { type Member, PATIENT, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const GUIDE = join(import.meta.dirname, "../../../docs/reference/admin-api.md");
const HOST = "10.0.1.5";
const KEY = "admin-secret-0123456789";
const POLL = { interval: SLOW_POLL_MS, timeout: 90_000 };

interface Answer {
  readonly data: { readonly result: readonly { metric: Record<string, string>; value: [number, string] }[] };
}

test("Prometheus scrapes the right members while one fails, loses its address to a stranger and is replaced", async (context) => {
  const needed = requireBoth(findProgram("prometheus"), etcd35);
  const [lab, [prometheus, etcd]] = openLab(context, namespaces.type === "missing" ? namespaces : needed);
  const addresses = [HOST, ...[1, 2, 3, 4].map((n) => `10.0.1.1${n}`)];
  const place = await openNamespace(lab, { addresses, nameserver: HOST });
  const keyFile = join(lab.dir, "quorate.key");
  writeFileSync(keyFile, KEY, { mode: 0o600 });
  writeFileSync(join(lab.dir, "admin.keys"), `ops ${KEY}`, { mode: 0o600 });
  const flags = [`--admin-key=${join(lab.dir, "admin.keys")}`];
  const service = await Quorate.start(lab, { place, host: HOST, port: 8087, flags });
  const [, example = ""] = /```yaml\n([^`]+)/.exec(readFileSync(GUIDE, "utf8")) ?? [];
  const config = example.replace("/etc/prometheus", lab.dir).replace("30s", "1s");
  writeFileSync(join(lab.dir, "prometheus.yml"), `global: { scrape_interval: 2s }\n${config}`);
  lab.start(
    "prometheus",
    prometheus,
    [`--config.file=${lab.dir}/prometheus.yml`, `--storage.tsdb.path=${lab.dir}/prometheus`],
    {
      place,
    },
  );

  const start = (name: string, n: number, ...bootstrap: readonly string[]): Promise<Member> => {
    const address = { host: `10.0.1.1${n}`, clientPort: 4001, peerPort: 2380 };
    return startMember(lab, etcd, { name, ...address, place, flags: [...STEADY, ...bootstrap] });
  };
  const discovery = `--discovery=${await service.newToken("size=3&label=shop")}`;
  const [a, b, c] = await Promise.all([
    start("a", 1, discovery),
    start("b", 2, discovery),
    start("c", 3, discovery),
  ]);
  await waitUntilReady([a, b, c]);

  const query = async (expr: string): Promise<Answer["data"]["result"]> =>
    (JSON.parse(await service.curl("-d", `query=${expr}`, "http://127.0.0.1:9090/api/v1/query")) as Answer)
      .data.result;
  const readUp = async (): Promise<string[]> =>
    (await query('up{token_label="shop"}'))
      .map(({ metric, value }) => `${metric["member"]} ${metric["instance"]} ${value[1]}`)
      .toSorted();
  const survivors = ["a 10.0.1.11:4001 1", "b 10.0.1.12:4001 1"];
  await expect.poll(readUp, POLL).toEqual([...survivors, "c 10.0.1.13:4001 1"]);
  const cId = (await query('etcd_server_id{member="c"}'))[0]?.metric["server_id"] ?? "";

  await c.program.stop();
  await expect.poll(readUp, POLL).toEqual([...survivors, "c 10.0.1.13:4001 0"]);

  await start("stranger", 3, "--initial-cluster=stranger=http://10.0.1.13:2380");
  await expect.poll(readUp, POLL).toEqual(survivors);
  const list = [
    "token",
    "list",
    "--state=degraded",
    `--server=${service.url}`,
    `--access-key-file=${keyFile}`,
  ];
  expect(await lab.ok(QUORATE, list, { place })).toMatch(
    /shop .* degraded +2\/3 +3\.5\.\d+ +within the minute .* c is unreachable \(another cluster answers there\)$/m,
  );
  expect(await service.curl("/metrics")).toContain('quorate_observed_faults{fault="stranger"} 1');

  const changeMembers = (...args: readonly string[]): Promise<string> =>
    lab.ok(etcd.etcdctl, [`--endpoints=${a.clientUrl}`, ...PATIENT["3"], "member", ...args], { place });
  await changeMembers("remove", cId);
  await changeMembers("add", "d", "--peer-urls=http://10.0.1.14:2380");
  const members = `--initial-cluster=a=${a.peerUrl},b=${b.peerUrl},d=http://10.0.1.14:2380`;
  await start("d", 4, members, "--initial-cluster-state=existing");
  await expect.poll(readUp, POLL).toEqual([...survivors, "d 10.0.1.14:4001 1"]);
});
