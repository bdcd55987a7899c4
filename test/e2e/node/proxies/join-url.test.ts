/** The proxy of `quorate join` belongs to the cluster that its join URL stands for. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd35 } from "#test/support/lab/binaries.ts";
import { PROXY_READY, READY } from "#test/support/lab/etcd.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import type { Program } from "#test/support/lab/program.ts";
import { awaitWrites } from "./site.ts";
import { type ClientFiles, Writer } from "./writer.ts";

const getTlsFile = ({ dataDir }: Host, name: string): string => join(dataDir, `agent/tls/${name}.pem`);

function findClientFiles(fleet: Fleet, host: Host): ClientFiles | undefined {
  if (fleet.tls === "none") return undefined;
  return { ca: getTlsFile(host, "client-ca"), cert: getTlsFile(host, "root"), key: getTlsFile(host, "root") };
}

/** Starts etcd alone at a member's address. It keeps the member's certificates, so that TLS does not give it away. */
async function startStray(lab: Lab, etcd: EtcdBinaries, fleet: Fleet, host: Host): Promise<Program> {
  const listTlsFlags = (prefix: string, identity: string, side: string): readonly string[] => [
    `--${prefix}cert-file=${getTlsFile(host, identity)}`,
    `--${prefix}key-file=${getTlsFile(host, identity)}`,
    `--${prefix}trusted-ca-file=${getTlsFile(host, `${side}-ca`)}`,
  ];
  const flags =
    fleet.tls === "none"
      ? host.listUrlFlags("http")
      : [
          ...host.listUrlFlags("https"),
          ...listTlsFlags("", "server", "client"),
          ...listTlsFlags("peer-", "peer", "peer"),
        ];
  const program = lab.start("stray", etcd.etcd, ["--name=stray", "--enable-v2", ...flags]);
  await program.waitForOutput(READY);
  return program;
}

test.concurrent.for(selectRows(["derived"], ["none"]))(
  "a join URL's proxy follows replacements and a recovery, but not a stray cluster, with TLS %s",
  async (tls, context) => {
    const [lab, etcd] = openLab(context, etcd35);
    const fleet = await Fleet.open(lab, etcd, 1, { tls });
    fleet.image = { etcdFlags: ["--enable-v2"] };
    const [a] = await fleet.found("a");
    const startProxy = async (name: string) => {
      const host = await fleet.boot({ name, etcdFlags: ["--proxy=on"] });
      await host.program.waitForOutput(PROXY_READY);
      const writer = new Writer(lab, etcd, host.clientUrl, findClientFiles(fleet, a));
      return { name, host, writer };
    };
    const [running, restarted] = await Promise.all([startProxy("running"), startProxy("restarted")]);
    const proxies = [running, restarted];
    await awaitWrites("started", proxies);
    await restarted.writer.stop();
    await restarted.host.program.stop();

    await fleet.succeed("resize", "2");
    const b = await fleet.boot({ name: "b", env: fleet.backupEnv });
    await fleet.awaitReport([a, b]);
    await fleet.succeed("leave", "--name=a", "--force");
    await a.program.stop();
    await awaitWrites("the member is replaced", [running]);
    await restarted.host.start().waitForOutput(PROXY_READY);
    await awaitWrites("started after the replacement", [restarted]);

    await fleet.put(b, "greeting", "hello");
    await fleet.succeed("backup now");
    await b.program.stop();
    const strayProgram = await startStray(lab, etcd, fleet, b);
    await restarted.host.restart();
    const reason = new RegExp(
      `${b.peerUrl} is the only member of cluster .*follows .quorate recover. by itself`,
    );
    await Promise.all(proxies.map(({ writer }) => writer.awaitRefusals(reason)));
    const stray = new Writer(lab, etcd, b.clientUrl, findClientFiles(fleet, b));
    expect(JSON.parse((await stray.request("/v2/keys")).body)).toEqual({
      action: "get",
      node: { dir: true },
    });
    expect(await fleet.put(b, "first", "write")).toBe(2);
    // A recovery does not begin while anything answers at the peer URL of a member that is said to be gone.
    await strayProgram.stop("SIGKILL");

    const c = await fleet.boot({ name: "c", env: fleet.backupEnv });
    await fleet.awaitAnnouncements([c]);
    await fleet.succeed("recover", "--yes", "--size=1", "--gone=b");
    await awaitWrites("recovered", proxies);
    for (const { writer } of proxies) {
      const { body } = await writer.request(
        "/v3/kv/range",
        "POST",
        JSON.stringify({ key: btoa("greeting") }),
      );
      expect(JSON.parse(body)).toMatchObject({ kvs: [{ value: btoa("hello") }] });
    }
  },
);
