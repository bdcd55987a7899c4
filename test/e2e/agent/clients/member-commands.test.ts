/** `quorate ctl` changes and restores the members of a real etcd cluster. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import {
  etcdctl,
  NOT_IN_SYNC_YET,
  PATIENT,
  READY,
  startMember,
  startSingleMember,
} from "#test/support/lab/etcd.ts";
import { retryUntilAccepted } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";

test("ctl takes a member's name in place of its ID, even if the name is a hexadecimal number", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const first = await startSingleMember(lab, etcd, "db1");
  const flags = ["ctl", `--endpoints=${first.clientUrl}`, ...PATIENT[3]];
  const ctl = (line: string): Promise<string> => lab.ok(QUORATE, [...flags, ...line.split(" ")]);
  const peerPort = await getFreePort();
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  await ctl(`member add infra2 --learner --peer-urls=${peerUrl}`);
  await expect(ctl("member promote infra2")).rejects.toThrow(
    /no member is named "infra2".*\w+ \(not started, /,
  );
  expect((await lab.run(QUORATE, [...flags, "member", "remove", ""])).code).toBe(128);

  const list = `--initial-cluster=db1=${first.peerUrl},infra2=${peerUrl}`;
  const options = { name: "infra2", peerPort, flags: [list, "--initial-cluster-state=existing"] };
  await (await startMember(lab, etcd, options)).program.waitForOutput(READY);
  expect(await retryUntilAccepted(NOT_IN_SYNC_YET, () => ctl("member promote infra2"))).toContain("promoted");
  expect(await ctl(`member update db1 --peer-urls=${first.peerUrl}`)).toContain("updated");
  expect(await ctl("move-leader infra2")).toContain("Leadership transferred");
  // etcd rejects a removal until the members have been connected for five seconds.
  await retryUntilAccepted(/unhealthy cluster/, () => ctl("member remove infra2"));
  expect(await ctl("member list")).toMatch(/^\w+, started, db1, .*$/);
});

test.for([
  ["a member list and a WAL directory", true],
  ["only a name and a peer URL", false],
] as const)(
  "etcd starts from a restore into a new volume with its variables: %s",
  async ([, isFull], context) => {
    const [lab, etcd] = openLab(context, etcd35);
    const old = await startSingleMember(lab, etcd, "old");
    await etcdctl(lab, etcd, [old.clientUrl], "3", "put", "greeting", "hello");
    await etcdctl(lab, etcd, [old.clientUrl], "3", "snapshot", "save", "backup.db");
    await old.program.stop("SIGKILL");
    const volume = join(lab.dir, "volume");
    mkdirSync(join(volume, "lost+found"), { recursive: true });
    const env = {
      ETCD_NAME: "new",
      ETCD_DATA_DIR: volume,
      ETCD_INITIAL_ADVERTISE_PEER_URLS: old.peerUrl,
      ETCD_LISTEN_PEER_URLS: old.peerUrl,
      ETCD_ADVERTISE_CLIENT_URLS: old.clientUrl,
      ETCD_LISTEN_CLIENT_URLS: old.clientUrl,
      ...(isFull && {
        ETCD_WAL_DIR: join(lab.dir, "wal"),
        ETCD_INITIAL_CLUSTER: `new=${old.peerUrl}`,
        ETCD_INITIAL_CLUSTER_TOKEN: "production",
      }),
    };
    const output = await lab.ok(QUORATE, ["ctl", "snapshot", "restore", "backup.db"], { env });
    expect(output).toContain(`restored backup.db as member new in ${volume}`);
    expect(output).not.toContain("--wal-dir");
    expect(output.includes("restore with a new --initial-cluster-token")).toBe(isFull);

    await lab.start("new", etcd.etcd, [], { env }).waitForOutput(READY);
    expect(await etcdctl(lab, etcd, [old.clientUrl], "3", "get", "greeting")).toBe("greeting\nhello");
    expect(await etcdctl(lab, etcd, [old.clientUrl], "3", "member", "list")).toContain(
      `new, ${old.peerUrl},`,
    );
  },
);
