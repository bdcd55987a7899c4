/**
 * A mixed cluster with mutual TLS uses certificates from `quorate pki`, which are renewed and revoked while it runs.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, test } from "vitest";
import {
  etcd34,
  etcd35,
  findProgram,
  QUORATE,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import { etcdctl } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";

/** Runs `quorate pki`, and returns the flags that it prints. */
async function pki(lab: Lab, ...args: readonly string[]): Promise<string[]> {
  const printed = await lab.ok(QUORATE, ["pki", ...args]);
  return printed.split("\n").at(-1)?.split(" ") ?? [];
}

/** Returns the serial number of the certificate that a member presents to a new connection. */
async function fetchSerial({ clientPort: port }: ClusterMember, dir: string): Promise<string> {
  const read = (file: string): Buffer => readFileSync(join(dir, file));
  const files = { ca: read("ca.pem"), cert: read("root-client.pem"), key: read("root-client.key") };
  return new Promise((resolve, reject) => {
    const socket = connect({ host: "127.0.0.1", port, ...files });
    socket.once("error", reject);
    socket.once("secureConnect", () => {
      resolve(socket.getPeerX509Certificate()?.serialNumber ?? "");
      socket.destroy();
    });
  });
}

test("a mixed cluster works with pki's certificates while they are renewed and revoked", async (context) => {
  const [lab, [[older, newer], ours]] = openLab(
    context,
    requireBoth(requireBoth(etcd34, etcd35), quorateNode),
  );
  const dir = join(lab.dir, "pki");
  await pki(lab, "init");
  const kinds = [ours, older, newer];
  const flags = await Promise.all(
    kinds.map(async (_kind, at) => [
      ...(await pki(lab, "server", "--name", `m${at}`, "--hosts", "127.0.0.1")),
      ...(await pki(lab, "peer", "--name", `m${at}`, "--hosts", "127.0.0.1")),
    ]),
  );
  const root = await pki(lab, "client", "--name", "root");
  const guest = await pki(lab, "client", "--name", "guest");
  const cluster = await Cluster.found(lab, kinds, {
    scheme: "https",
    flags: (kind) => flags[kinds.indexOf(kind)] ?? [],
  });
  const { members } = cluster;

  const urls = members.map(({ clientUrl }) => clientUrl);
  const expectReplicated = async (value: string): Promise<void> => {
    for (const url of urls) {
      expect(await etcdctl(lab, newer, [url], "3", ...root, "put", "key", `${value} ${url}`)).toBe("OK");
      for (const other of urls)
        expect(await etcdctl(lab, newer, [other], "3", ...root, "get", "--print-value-only", "key")).toBe(
          `${value} ${url}`,
        );
    }
  };
  await expectReplicated("first");

  const before = await Promise.all(members.map(async (member) => fetchSerial(member, dir)));
  await pki(lab, "renew", "--within", "1000d");
  const after = await Promise.all(members.map(async (member) => fetchSerial(member, dir)));
  expect(after.filter((serial) => before.includes(serial))).toEqual([]);
  // A restarted member connects with renewed certificates on both sides.
  await cluster.restart(cluster.at(0));
  await expectReplicated("renewed");

  for (const url of urls) expect(await etcdctl(lab, newer, [url], "3", ...guest, "get", "none")).toBe("");
  await pki(lab, "revoke", "pki/guest-client.pem");
  for (const url of urls) {
    const rejected = await lab.run(newer.etcdctl, [
      `--endpoints=${url}`,
      "--command-timeout=2s",
      ...guest,
      "get",
      "none",
    ]);
    expect(rejected.code).not.toBe(0);
  }
  await expectReplicated("revoked");
});

test("quorate serve accepts the flags that pki server prints, and rejects revoked clients", async (context) => {
  const [lab, curl] = openLab(context, findProgram("curl"));
  await pki(lab, "init");
  const flags = await pki(lab, "server", "--name=s", "--hosts=127.0.0.1");
  const url = `https://127.0.0.1:${await getFreePort()}`;
  await lab
    .start("service", QUORATE, ["serve", `--listen-http=${url}`, "--listen-dns=", ...flags])
    .waitForOutput(/ready to serve/);
  const request = [
    "-fsS",
    "--cacert",
    "pki/ca.pem",
    "--cert",
    "pki/s-server.pem",
    "--key",
    "pki/s-server.key",
    `${url}/health`,
  ];
  await lab.ok(curl, request);
  await pki(lab, "revoke", "pki/s-server.pem");
  expect((await lab.run(curl, request)).code).not.toBe(0);
});
