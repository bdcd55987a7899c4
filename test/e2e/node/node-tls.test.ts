/**
 * quorate nodes and etcd in one cluster with TLS: allowed common names, automatic certificates, and a rejected peer.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { etcd34, etcd35, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { type Authority, type Certificate, makeAuthority } from "#test/support/lab/certificates.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { startTlsCluster, type TlsMember } from "#test/support/lab/tls-cluster.ts";

function peerFlags({ cert, key }: Certificate, { ca }: Authority): string[] {
  const files = ["--peer-cert-file", cert, "--peer-key-file", key, "--peer-trusted-ca-file", ca];
  return [...files, "--peer-client-cert-auth"];
}

test("a mixed cluster works with mutual TLS, and rejects a peer with the wrong common name", async (context) => {
  const [lab, [[older, newer], curl]] = openLab(
    context,
    requireBoth(requireBoth(etcd34, etcd35), findProgram("curl")),
  );
  const authority = await makeAuthority(lab);
  const peer = await authority.issue("peer", ["IP:127.0.0.1"]);
  const client = await authority.issue("client", ["IP:127.0.0.1"]);
  const serving = ["--cert-file", client.cert, "--key-file", client.key, "--trusted-ca-file", authority.ca];
  const flags = [...serving, ...peerFlags(peer, authority), "--peer-cert-allowed-cn", "peer"];
  const commands = [[QUORATE, "node"], [older.etcd], [newer.etcd]];
  const members = await startTlsCluster(lab, commands, () => flags);
  await Promise.all(members.map(async ({ program }) => program.waitForOutput(READY)));

  const curlMember = async ({ port }: TlsMember, ...more: string[]): Promise<string> => {
    const shown = ["--cacert", authority.ca, "--cert", client.cert, "--key", client.key];
    const argv = ["-sS", ...shown, ...more, `https://127.0.0.1:${port}/v2/keys/a?quorum=true`];
    return (await promisify(execFile)(curl, argv)).stdout;
  };
  for (const [at, member] of members.entries()) {
    expect(await curlMember(member, "-XPUT", "-d", `value=${at}`)).toContain(`"value":"${at}"`);
    for (const other of members) expect(await curlMember(other)).toContain(`"value":"${at}"`);
  }

  // Our node learns why etcd rejects it, and rejects an etcd with the wrong name.
  const evil = peerFlags(await authority.issue("evil", ["IP:127.0.0.1"]), authority);
  const [ours, , theirs] = members;
  const rejected = await ours?.restart([...serving, ...evil]);
  await rejected?.program.waitForOutput(/remote error: tls: bad certificate/);
  const strict = await rejected?.restart(flags);
  await strict?.program.waitForOutput(READY);
  await theirs?.restart([...serving, ...evil]);
  await strict?.program.waitForOutput(
    /rejected connection on peer endpoint.*client certificate authentication failed/,
  );
});

test("a mixed cluster works with automatic certificates, and a node serves http and https on one port", async (context) => {
  const [lab, [[older, newer], curl]] = openLab(
    context,
    requireBoth(requireBoth(etcd34, etcd35), findProgram("curl")),
  );
  const commands = [[QUORATE, "node"], [older.etcd], [newer.etcd]];
  const members = await startTlsCluster(lab, commands, () => ["--auto-tls", "--peer-auto-tls"]);
  await Promise.all(members.map(async ({ program }) => program.waitForOutput(READY)));
  const [ours] = members;
  const response = await fetch(`http://127.0.0.1:${ours?.port}/v2/keys/a?value=1`, { method: "PUT" });
  expect(response.status).toBe(201);
  for (const { port } of members) {
    const argv = ["-sSk", `https://127.0.0.1:${port}/v2/keys/a`];
    await expect.poll(async () => (await promisify(execFile)(curl, argv)).stdout).toContain('"value":"1"');
  }
});
