/**
 * quorate nodes and etcd in one cluster with TLS: allowed common names, automatic certificates, and a rejected peer.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { etcd34, etcd35, findProgram, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { type Authority, type Certificate, makeAuthority } from "#test/support/lab/certificates.ts";
import { Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import { startMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";

function peerFlags({ cert, key }: Certificate, { ca }: Authority): string[] {
  const files = ["--peer-cert-file", cert, "--peer-key-file", key, "--peer-trusted-ca-file", ca];
  return [...files, "--peer-client-cert-auth"];
}

test("a mixed cluster works with mutual TLS, and rejects a peer with the wrong common name", async (context) => {
  const [lab, [[older, newer], [node, curl]]] = openLab(
    context,
    requireBoth(requireBoth(etcd34, etcd35), requireBoth(quorateNode, findProgram("curl"))),
  );
  const authority = await makeAuthority(lab);
  const peer = await authority.issue("peer", ["IP:127.0.0.1"]);
  const client = await authority.issue("client", ["IP:127.0.0.1"]);
  const serving = ["--cert-file", client.cert, "--key-file", client.key, "--trusted-ca-file", authority.ca];
  const flags = [...serving, ...peerFlags(peer, authority), "--peer-cert-allowed-cn", "peer"];
  const cluster = await Cluster.found(lab, [node, older, newer], { scheme: "https", flags });
  const { members } = cluster;

  const curlMember = async ({ clientUrl }: ClusterMember, ...more: string[]): Promise<string> => {
    const shown = ["--cacert", authority.ca, "--cert", client.cert, "--key", client.key];
    const argv = ["-sS", ...shown, ...more, `${clientUrl}/v2/keys/a?quorum=true`];
    return (await promisify(execFile)(curl, argv)).stdout;
  };
  for (const [at, member] of members.entries()) {
    expect(await curlMember(member, "-XPUT", "-d", `value=${at}`)).toContain(`"value":"${at}"`);
    for (const other of members) expect(await curlMember(other)).toContain(`"value":"${at}"`);
  }

  // Our node learns why etcd rejects it, and rejects an etcd with the wrong name.
  const evil = peerFlags(await authority.issue("evil", ["IP:127.0.0.1"]), authority);
  const restartAsEvil = async (member: ClusterMember): Promise<void> => {
    await member.program.stop("SIGKILL");
    const { program } = await startMember(lab, member.kind, { ...member, flags: [...serving, ...evil] });
    member.program = program;
  };
  const ours = cluster.at(0);
  await restartAsEvil(ours);
  await ours.program.waitForOutput(/remote error: tls: bad certificate/);
  await cluster.restart(ours);
  await restartAsEvil(cluster.at(2));
  await ours.program.waitForOutput(
    /rejected connection on peer endpoint.*client certificate authentication failed/,
  );
});

test("a mixed cluster works with automatic certificates, and a node serves http and https on one port", async (context) => {
  const [lab, [[older, newer], [node, curl]]] = openLab(
    context,
    requireBoth(requireBoth(etcd34, etcd35), requireBoth(quorateNode, findProgram("curl"))),
  );
  const cluster = await Cluster.found(lab, [node, older, newer], {
    scheme: "https",
    flags: (kind, { clientUrl, clientPort }) => [
      "--auto-tls",
      "--peer-auto-tls",
      // With both schemes on one address, etcd 3.4 sometimes exits with "RegisterService after Server.Serve".
      ...(kind === node ? [`--listen-client-urls=${clientUrl},http://127.0.0.1:${clientPort}`] : []),
    ],
  });
  const response = await fetch(`http://127.0.0.1:${cluster.at(0).clientPort}/v2/keys/a?value=1`, {
    method: "PUT",
  });
  expect(response.status).toBe(201);
  for (const { clientUrl } of cluster.members) {
    const argv = ["-sSk", `${clientUrl}/v2/keys/a`];
    await expect.poll(async () => (await promisify(execFile)(curl, argv)).stdout).toContain('"value":"1"');
  }
});
