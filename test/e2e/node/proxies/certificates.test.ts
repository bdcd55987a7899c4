/** A proxy lets nobody into a cluster with mutual TLS unless it is told to, and every other use of TLS needs no flag. */
import { join } from "node:path";
import { test } from "vitest";
import { etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { PROXY_READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

const LEND = "--proxy-lend-cert";

/** Starts a member with mutual TLS between peers, which may also demand certificates from its clients. */
async function openSite(context: Parameters<typeof openLab>[0], isMutual: boolean) {
  const [lab, etcd] = openLab(context, etcd35);
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("member", ["IP:127.0.0.1"]);
  const pair = [`--cert-file=${cert}`, `--key-file=${key}`];
  const ca = `--trusted-ca-file=${authority.ca}`;
  const peerTls = [...pair, ca].map((flag) => flag.replace("--", "--peer-"));
  const tls = [...pair, ca, ...peerTls];
  const discovery = `--discovery=${await (await Quorate.start(lab, { flags: ["--follow=off"] })).newToken("size=1")}`;
  const flags = [discovery, "--bcrypt-cost=4", ...(isMutual ? tls : [...pair, ...peerTls])];
  const member = await startMember(lab, etcd, { name: "m1", scheme: "https", flags });
  await waitUntilReady([member]);
  const identity = [`--cacert=${authority.ca}`, `--cert=${cert}`, `--key=${key}`];
  const connect =
    (url: string, own: readonly string[] = []) =>
    async (line: string): Promise<string> => {
      const args = [`--endpoints=${url}`, "--command-timeout=8s", ...own, ...line.split(" ")];
      return (await lab.run(etcd.etcdctl, args)).output;
    };
  const root = connect(member.clientUrl, identity);
  await root("put secret hunter2");
  const startProxy = async (command: readonly string[], own: readonly string[], scheme = "http") => {
    const port = await getFreePort();
    const url = `${scheme}://127.0.0.1:${port}`;
    const place = [
      `--name=p${port}`,
      `--data-dir=${join(lab.dir, `p${port}`)}`,
      `--listen-client-urls=${url}`,
    ];
    const program = lab.start(`p${port}`, QUORATE, [...command, "--proxy=on", discovery, ...place, ...own]);
    await program.waitForOutput(PROXY_READY);
    return { program, url, ctl: connect(url, scheme === "https" ? identity : []) };
  };
  return { authority, ca, tls, peerTls, root, startProxy, underJoin: ["join", "--", etcd.etcd] };
}

test.concurrent("a proxy only presents its certificate for clients without one if it has --proxy-lend-cert", async (context) => {
  const { expect } = context;
  const { authority, ca, tls, peerTls, root, startProxy, underJoin } = await openSite(context, true);
  for (const command of [["node"], underJoin]) {
    const withholding = await startProxy(command, tls);
    await withholding.program.waitForOutput(/proxy is not forwarding requests.*--proxy-lend-cert/);
    const [output, response] = await Promise.all([
      // etcdctl must hear the reason before its usual deadlines.
      withholding.ctl("get secret --command-timeout=2500ms"),
      fetch(`${withholding.url}/version`),
    ]);
    expect(output).toContain(LEND);
    expect(output).not.toContain("hunter2");
    expect(await response.text()).toContain(LEND);
    // A sidecar that ends TLS. It only has a peer certificate, which etcd's proxy would present too.
    const sidecar = await startProxy(command, [LEND, ca, ...peerTls]);
    expect(await sidecar.ctl("get secret")).toContain("hunter2");
  }
  expect(await (await startProxy(["node"], tls, "https")).ctl("get secret")).toContain("hunter2");

  const { cert, key } = await authority.issue("nameless", ["IP:127.0.0.1"], "/O=test");
  const { ctl } = await startProxy(
    ["node"],
    [LEND, ...tls, `--client-cert-file=${cert}`, `--client-key-file=${key}`],
  );
  for (const line of ["user add root:password", "user grant-role root root", "auth enable"]) await root(line);
  expect(await ctl("get secret")).toContain("user name is empty");
  expect(await ctl("--user=root:password get secret")).toContain("hunter2");
});

test.concurrent("a proxy needs no flag if only the peers demand a certificate", async (context) => {
  const { expect } = context;
  const { tls, peerTls, startProxy } = await openSite(context, false);
  for (const flags of [tls, peerTls])
    expect(await (await startProxy(["node"], flags)).ctl("get secret")).toContain("hunter2");
});
