/** Undoing the deletion of a prefix while the cluster serves. */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Etcd3 } from "etcd3";
import { expect, onTestFinished, test } from "vitest";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { type ClientVariables, Fleet } from "#test/support/lab/fleet/fleet.ts";
import { expectExit } from "#test/support/lab/fleet/operator.ts";
import { type Finished, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

const KEYS = 100_000;
const KEYS_PER_TRANSACTION = 100;

function connect(variables: ClientVariables): Etcd3 {
  const client = new Etcd3({
    hosts: variables.ETCDCTL_ENDPOINTS.split(","),
    credentials: {
      rootCertificate: readFileSync(variables.ETCDCTL_CACERT),
      certChain: readFileSync(variables.ETCDCTL_CERT),
      privateKey: readFileSync(variables.ETCDCTL_KEY),
    },
    // For an IP address, grpc-js would send a server name that Node's TLS rejects.
    grpcOptions: { "grpc.ssl_target_name_override": "localhost", "grpc.max_receive_message_length": -1 },
  });
  onTestFinished(() => client.close());
  return client;
}

/** Writes a key every few milliseconds, and returns a function that stops it. Unlike etcd3, this client never retries. */
function keepWriting(variables: ClientVariables): () => Promise<{ written: number; failures: string[] }> {
  const client = new MemberConnection(variables.ETCDCTL_ENDPOINTS.split(",")[0] ?? "", {
    tls: openTlsFiles(
      { caFile: variables.ETCDCTL_CACERT, certFile: variables.ETCDCTL_CERT, keyFile: variables.ETCDCTL_KEY },
      false,
    ),
  });
  const result = { written: 0, failures: [] as string[] };
  const stopped = new AbortController();
  const write = async (): Promise<void> => {
    for (; !stopped.signal.aborted; await sleep(20)) {
      const request = { key: Buffer.from(`/other/${result.written}`) };
      await client.call(KV.method.put, request, performance.now() + 5000).then(
        () => (result.written += 1),
        (error: unknown) => result.failures.push(String(error)),
      );
    }
    client.close();
  };
  const writing = write();
  onTestFinished(() => stopped.abort());
  return async () => {
    stopped.abort();
    await writing;
    return result;
  };
}

async function fill(client: Etcd3): Promise<void> {
  for (let first = 0; first < KEYS; first += KEYS_PER_TRANSACTION) {
    const numbers = Array.from({ length: KEYS_PER_TRANSACTION }, (_, at) => first + at);
    const puts = numbers.map((number) => client.put(`/app/${number}`).value(`value ${number}`).op());
    await client.kv.txn({ success: await Promise.all(puts) });
  }
}

/** Runs a command without the lab's time limit, because its work on this many keys takes as long as the machine needs. */
async function runToEnd(fleet: Fleet, ...args: readonly string[]): Promise<Finished> {
  const command = fleet.startCommand(...args);
  return { ...(await command.exited), output: command.output };
}

test.for(selectPrograms("etcd 3.5", "etcd 3.4", "etcd 3.7", "quorate node"))(
  "a prefix that was deleted during a rolling restart comes back, while a client holds a lock and writes: %s",
  { timeout: 600_000 },
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const fleet = await Fleet.open(lab, kind, 3);
    fleet.image = { env: fleet.backupEnv };
    const hosts = await fleet.found("a", "b", "c");
    await fleet.enableAuth(hosts[0]);
    const variables = await fleet.issueCredentials(`--dir=${join(lab.dir, "client")}`, "--name=root");
    await fill(connect(variables));
    const [, lease] = (await fleet.etcdctl(hosts, "lease", "grant", "600")).split(" ");
    await fleet.etcdctl(hosts, "put", "/app/session", "old", `--lease=${lease}`);

    const stopBackground = keepWriting(variables);
    const restart = fleet.startCommand("restart", "--yes", "--min-ready=1s");
    const [, name] = await restart.waitForOutput(/(\w+) is back/);
    const back = hosts.find((host) => host.name === name) ?? hosts[0];
    const time = new Date().toISOString();
    await sleep(1000);
    const revision = await fleet.put(back, "/app/last", "written during the restart");
    expect(await fleet.etcdctl(back, "del", "--prefix", "/app/")).toBe(`${KEYS + 2}`);
    expectExit({ ...(await restart.exited), output: restart.output }, 0, /Done/);
    expect((await stopBackground()).written).toBeGreaterThan(0);
    expect(await runToEnd(fleet, "backup", "now")).toMatchObject({ code: 0 });

    const holder = lab.start("lock", kind.etcdctl, ["lock", "/app/lock"], { env: variables });
    const [lockKey] = await holder.waitForOutput(/\/app\/lock\/\w+/);
    const processes = hosts.map(({ program }) => program.children[0]);
    const stopWriting = keepWriting(variables);
    const byTime = await runToEnd(fleet, "restore", "--prefix=/app/", `--time=${time}`, "--yes");
    expectExit(
      byTime,
      0,
      new RegExp(`lease then or now: 1 key \\("/app/session"\\).*Done: restored ${KEYS} keys`, "s"),
    );
    const byRevision = await runToEnd(fleet, "restore", "--prefix=/app/", `--revision=${revision}`, "--yes");
    expectExit(byRevision, 0, new RegExp(`"/app/last".*Unchanged: ${KEYS} keys.*Done: restored 1 key`, "s"));
    const { written, failures } = await stopWriting();
    expect(failures).toEqual([]);
    expect(written).toBeGreaterThan(0);

    const restored = await connect(variables).getAll().prefix("/app/").strings();
    const wrong = Array.from({ length: KEYS }, (_, at) => at).filter(
      (at) => restored[`/app/${at}`] !== `value ${at}`,
    );
    expect(wrong).toEqual([]);
    expect(Object.keys(restored).filter((key) => !/\d$/.test(key) || key === lockKey)).toEqual([
      "/app/last",
      lockKey,
    ]);
    expect(holder.running).toBe(true);
    expect(hosts.map(({ program }) => program.children[0])).toEqual(processes);
    for (const { dataDir } of hosts) expect(globSync("agent/work/*", { cwd: dataDir })).toEqual([]);
  },
);
