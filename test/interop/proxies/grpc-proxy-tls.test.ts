/** TLS on both sides of the gRPC proxy. etcd's proxy and ours must accept and reject the same clients. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { HAS_OPENSSL, makeAuthority } from "#test/support/certificates.ts";
import { both, type EtcdBinaries, etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import { etcdctl, type Member, READY, startMember } from "#test/support/lab/etcd.ts";
import { startGrpcProxy } from "#test/support/lab/grpc-proxy.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { freePort } from "#test/support/ports.ts";

/** Starts a TLS-only member. `flags` decide which clients it accepts. */
async function startSecure(lab: Lab, kind: EtcdBinaries, flags: readonly string[]): Promise<Member> {
  const peerPort = await freePort();
  const own = ["--initial-cluster", `a=https://127.0.0.1:${peerPort}`, "--peer-auto-tls"];
  const member = await startMember(lab, kind, {
    name: "a",
    scheme: "https",
    peerPort,
    flags: [...own, ...flags],
  });
  await member.program.says(READY);
  return member;
}

describe.skipIf(!HAS_OPENSSL).each([
  ["etcd's, before an etcd", etcd35],
  ["ours, before a quorate node", quorateNode],
] as const)("%s", (_name, found) => {
  const PUT = ["put", "k", "v"];
  const expectRefusal = async (lab: Lab, client: EtcdBinaries, flags: readonly string[]): Promise<void> => {
    const { code } = await lab.run(client.etcdctl, [...flags, "--command-timeout=2s", ...PUT]);
    expect(code).toBe(1);
  };

  test("certificates", async (context) => {
    const [lab, [kind, client]] = openLab(context, both(found, etcd35));
    const authority = makeAuthority();
    const [server, nameless, known, revoked] = [
      authority.issue("server"),
      authority.issue(""),
      authority.issue("known"),
      authority.issue("revoked"),
    ];
    const { pem } = authority.revoke(revoked);
    const serving = [`--cert-file=${server.certFile}`, `--key-file=${server.keyFile}`];
    serving.push(`--trusted-ca-file=${authority.caFile}`);
    const { clientUrl } = await startSecure(lab, kind, [...serving, "--client-cert-auth"]);
    const asking = ({ certFile, keyFile }: typeof server): readonly string[] => [
      `--cacert=${authority.caFile}`,
      `--cert=${certFile}`,
      `--key=${keyFile}`,
    ];
    const flags = [...serving, `--client-crl-file=${pem}`, `--data-dir=${join(lab.dir, "proxy")}`];
    const { address } = await startGrpcProxy(lab, kind, [clientUrl], [...flags, ...asking(nameless)]);
    const url = `https://${address}`;
    expect(await etcdctl(lab, client, [url], "3", ...asking(known), ...PUT)).toBe("OK");
    await expectRefusal(lab, client, [`--endpoints=${url}`, ...asking(revoked)]);
    await expectRefusal(lab, client, [`--endpoints=${url}`, `--cacert=${authority.caFile}`]);

    // The proxy's common name would become the user of all clients without a token.
    const { etcd, command = [] } = kind;
    const listening = `--listen-addr=127.0.0.1:${await freePort()}`;
    const refused = await lab.run(etcd, [...command, "grpc-proxy", "start", listening, ...asking(known)]);
    expect(refused.code).not.toBe(0);
    expect(refused.output).toContain(`cert has non empty Common Name (known): ${known.certFile}`);
  });

  test("no certificates: --auto-tls, --insecure-skip-tls-verify", async (context) => {
    const [lab, [kind, client]] = openLab(context, both(found, etcd35));
    const { clientUrl } = await startSecure(lab, kind, ["--auto-tls"]);
    const flags = ["--auto-tls", `--data-dir=${join(lab.dir, "proxy")}`, "--insecure-skip-tls-verify"];
    const { address } = await startGrpcProxy(lab, kind, [clientUrl], flags);
    const [url, secure] = [`https://${address}`, "--insecure-transport=false"];
    const trusting = [secure, "--insecure-skip-tls-verify"];
    expect(await etcdctl(lab, client, [url], "3", ...trusting, ...PUT)).toBe("OK");
    await expectRefusal(lab, client, [`--endpoints=${url}`, secure]);
  });
});
