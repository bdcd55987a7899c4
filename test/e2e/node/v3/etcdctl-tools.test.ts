/** The commands of etcdctl that `quorate ctl` does not have, against quorate nodes. */
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, startSingleMember } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { callGateway } from "#test/support/lab/gateway.ts";
import { openLab } from "#test/support/lab/lab.ts";

const V3 = { env: { ETCDCTL_API: "3" } };

// A whole run takes a minute. An interrupted one also prints a verdict, which depends on the machine's speed.
test("etcdctl check perf loads a node without errors, and then deletes its keys", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const { clientUrl } = await startSingleMember(lab, node, "m");
  const keys = async (): Promise<number> => {
    const range = { key: btoa("load/"), range_end: btoa("load0"), count_only: true };
    const { count = "0" } = await callGateway<{ count?: string }>({ clientUrl }, "kv/range", range);
    return Number(count);
  };
  const check = lab.start(
    "check",
    etcd.etcdctl,
    [`--endpoints=${clientUrl}`, "check", "perf", "--prefix=load/"],
    V3,
  );
  await eventually("the check has written 300 keys", async () => observe(await keys()) >= 300 || undefined);
  await check.stop("SIGINT");
  expect(check.output).toMatch(/Throughput (?:is|too low:) \d+ writes\/s/);
  expect(check.output).not.toContain("too many errors");
  expect(await keys()).toBe(0);
});

test("etcdctl check datascale fills a node and reads its memory use", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const { clientUrl } = await startSingleMember(lab, node, "m");
  expect(await lab.ok(etcd.etcdctl, [`--endpoints=${clientUrl}`, "check", "datascale"], V3)).toMatch(
    /PASS: Approximate system memory used : -?[\d.]+ MB/,
  );
});

test("etcdctl make-mirror copies existing keys, puts and deletions from one node to another", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const [from, to] = await Promise.all([
    startSingleMember(lab, node, "from"),
    startSingleMember(lab, node, "to"),
  ]);
  const change = (...args: readonly string[]) => etcdctl(lab, etcd, [from.clientUrl], "3", ...args);
  const copied = () => etcdctl(lab, etcd, [to.clientUrl], "3", "get", "", "--prefix");
  await change("put", "app/a", "1");
  await change("put", "other", "0");

  const mirror = ["make-mirror", "--prefix=app/", "--dest-prefix=copy/", to.clientUrl];
  lab.start("mirror", etcd.etcdctl, [`--endpoints=${from.clientUrl}`, ...mirror], V3);
  await expect.poll(copied).toBe("copy/a\n1");
  await change("put", "app/b", "2");
  await change("del", "app/a");
  await expect.poll(copied).toBe("copy/b\n2");
});
