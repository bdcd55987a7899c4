/** Each mistake of a new machine gets its own message from `quorate join`, and changes nothing. */
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { toPageUrl } from "#client/signed/join-url.ts";
import { ETCDS, etcd35, QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { toMemberCommand } from "./under-join.ts";

/**
 * The machines need addresses other than loopback, because Go never uses a proxy for loopback, and our check treats it
 * specially too.
 */
const ADDRESSES = [1, 2, 3].map((n) => `10.9.0.${n}`);
const PROMOTED = /promoted the learner/;

interface Settings {
  readonly flags?: readonly string[];
  readonly etcd?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

function listPeerFlags(n: number, scheme: string, advertised = `10.9.0.${n}`): string[] {
  return [
    `--listen-peer-urls=${scheme}://10.9.0.${n}:2380`,
    `--initial-advertise-peer-urls=${scheme}://${advertised}:2380`,
  ];
}

function listClientFlags(n: number, scheme: string): string[] {
  return ["listen", "advertise"].map((verb) => `--${verb}-client-urls=${scheme}://10.9.0.${n}:2379`);
}

function listUrlFlags(n: number, scheme: string): string[] {
  return [...listPeerFlags(n, scheme), ...listClientFlags(n, scheme)];
}

async function expectExit(program: Program, message: RegExp): Promise<void> {
  await program.waitForOutput(message);
  expect((await program.waitForExit()).code).toBeGreaterThan(0);
}

async function openSite(context: TestContext, size: number, found = etcd35) {
  const [lab, [etcd]] = openLab(context, requireBoth(found, namespaces));
  const place = await openNamespace(lab, { addresses: ADDRESSES, nameserver: "127.0.0.1" });
  const service = await Quorate.start(lab, { place });
  const token = { QUORATE_JOIN_URL: await service.newSignedToken(size) };
  const start = (n: number, { flags = [], etcd: own = [], env }: Settings = {}): Program => {
    const hasUrls = own.some((flag) => flag.startsWith("--listen-peer-urls"));
    const variables = {
      ETCD_NAME: `m${n}`,
      ETCD_DATA_DIR: join(lab.dir, `m${n}`),
      ...(!hasUrls && { QUORATE_ADDRESS: `10.9.0.${n}` }),
    };
    const args = ["join", ...flags, "--", ...toMemberCommand(etcd), ...own];
    return lab.start(`m${n}`, QUORATE, args, { place, env: { ...token, ...variables, ...env } });
  };
  const operate = async (...args: readonly string[]): Promise<string> =>
    (await lab.run(QUORATE, args, { place, env: token })).output;
  /** Founds a cluster of one, and opens a vacancy. */
  const startFirst = async (settings?: Settings): Promise<void> => {
    await start(1, settings).waitForOutput(READY);
    await eventually("the cluster has reported", async () => {
      const state = await service.curl(`${toPageUrl(token.QUORATE_JOIN_URL)}?signed`);
      return "report" in JSON.parse(state) || undefined;
    });
    await lab.ok(QUORATE, ["resize", "2"], { place, env: token });
  };
  return { lab, etcd, place, service, token, start, operate, startFirst };
}

test("a weaker machine joins only with the flag, and status names it", async (context) => {
  const { lab, start, operate, startFirst } = await openSite(context, 1);
  await startFirst();
  const members = await operate("ctl", "member", "list");
  const open = listClientFlags(2, "http");
  const autoTls = [...listClientFlags(2, "https"), "--auto-tls"];
  const local = /plain text on a local URL.*--allow-less-protection/s;
  await expectExit(
    start(2, { etcd: listUrlFlags(2, "http") }),
    /serves peers with plain text, but m1 demands/,
  );
  await expectExit(start(2, { etcd: open }), /serves clients with plain text, but m1/);
  await expectExit(start(2, { etcd: open, flags: ["--dry-run"] }), /serves clients with plain text/);
  await expectExit(start(2, { etcd: [...open, "--proxy=on"] }), /serves clients with plain text/);
  await expectExit(start(2, { etcd: autoTls }), /without client authentication/);
  await expectExit(
    start(2, { etcd: ["--listen-client-urls=https://10.9.0.2:2379,http://127.0.0.1:1"] }),
    local,
  );
  await expectExit(start(2, { etcd: ["--listen-client-http-urls=http://127.0.0.1:1"] }), local);
  expect(await operate("ctl", "member", "list")).toBe(members);

  await operate("credentials", "--name=root", `--dir=${lab.dir}/root`);
  const env = {
    ETCDCTL_CACERT: `${lab.dir}/root/ca.pem`,
    ETCDCTL_CERT: `${lab.dir}/root/cert.pem`,
    ETCDCTL_KEY: `${lab.dir}/root/key.pem`,
  };
  const allowed = start(2, { etcd: open, env, flags: ["--allow-less-protection"] });
  await allowed.waitForOutput(PROMOTED);
  const proxy = { etcd: listClientFlags(3, "http"), env, flags: ["--discovery-fallback=proxy"] };
  await expectExit(start(3, proxy), /plain text, but m1 demands/);
  expect(await operate("status", "--json")).toContain('"less_protection_allowed"');
  await allowed.stop();
  await start(2, { etcd: open }).waitForOutput(READY);
  expect(await operate("status", "--json")).toContain('"less_protection"');
});

test.for(["newcomer", "founder"])("a %s that could not work takes no slot", async (role, context) => {
  const isFounder = role === "founder";
  const { lab, place, service, token, start, operate, startFirst } = await openSite(
    context,
    isFounder ? 2 : 1,
  );
  await (isFounder ? start(1).waitForOutput(/1 of 2 founders/) : startFirst());
  const readMembers = async (): Promise<unknown> =>
    isFounder ? (await service.status(token.QUORATE_JOIN_URL)).members : operate("ctl", "member", "list");
  const members = await readMembers();

  const hidden = start(2, { etcd: listPeerFlags(2, "https", "10.8.0.2") });
  await hidden.waitForOutput(
    /no peer reaches this machine: m1 cannot reach https:\/\/10.8.0.2:2380 \(no route to host\)/,
  );
  await hidden.stop();
  const occupied = ["--listen-client-urls=https://10.9.0.1:2384"];
  await expectExit(start(2, { etcd: occupied }), /10.9.0.1:2384 is already in use/);
  const beside = listUrlFlags(1, "https").map((flag) => flag.replace(":23", ":33"));
  await expectExit(
    start(2, { etcd: beside, flags: ["--agent-port=2384"] }),
    /agent's port, so the cluster was not/,
  );
  const readOnly = join(lab.dir, "read-only");
  await lab.ok("mount", ["--mkdir", "-t", "tmpfs", "-o", "ro", "none", readOnly], { place });
  await expectExit(start(2, { env: { ETCD_DATA_DIR: readOnly } }), /read-only file system.*--data-dir/s);
  const proxied = { HTTPS_PROXY: "http://10.9.0.3:3128", NO_PROXY: "discovery.example" };
  await expectExit(start(2, { env: proxied }), /through the proxy in HTTPS_PROXY.*NO_PROXY/s);
  await expectExit(start(2, { env: { ETCD_NAME: "m1" } }), /another --name/);
  await expectExit(start(2, { etcd: listUrlFlags(2, "http") }), /plain text, but m1 demands/);
  expect(await readMembers()).toEqual(members);

  await start(2, { env: { ...proxied, NO_PROXY: "10.9.0.0/24" } }).waitForOutput(
    isFounder ? READY : PROMOTED,
  );
});

test("a machine with the defaults is told how to join a plain cluster, and ignores HTTPS_PROXY there", async (context) => {
  const { start, operate, startFirst } = await openSite(context, 1);
  await startFirst({ etcd: listUrlFlags(1, "http") });
  await expectExit(start(2), /m1 uses plain text.*--listen-peer-urls/s);
  const etcd = listUrlFlags(2, "http");
  await expectExit(start(2, { etcd, env: { HTTP_PROXY: "10.9.0.3:3128" } }), /proxy in HTTP_PROXY/);
  await start(2, { etcd, env: { HTTPS_PROXY: "10.9.0.3:3128" } }).waitForOutput(PROMOTED);
  expect(await operate("ctl", "member", "list")).toContain("m2, http://10.9.0.2:2380");
});

const KINDS = [...ETCDS, ["quorate node", quorateNode] as const];
const ADOPTED = KINDS.flatMap(([name, found]) =>
  [true, false].map((isMutual) => ({ name, found, isMutual })),
);

test.for(ADOPTED)(
  "an adopted $name without an agent shows whether it demands client certificates ($isMutual)",
  async ({ found, isMutual }, context) => {
    const { lab, etcd, place, service, token, start } = await openSite(context, 1, found);
    const authority = await makeAuthority(lab);
    const { ca } = authority;
    const { cert, key } = await authority.issue(
      "member",
      ADDRESSES.map((address) => `IP:${address}`),
    );
    const listFlags = (n: number, verifiesClients: boolean): string[] => [
      ...listUrlFlags(n, "https"),
      ...["--", "--peer-"].flatMap((side) => [`${side}cert-file=${cert}`, `${side}key-file=${key}`]),
      `--peer-trusted-ca-file=${ca}`,
      ...(verifiesClients ? [`--trusted-ca-file=${ca}`] : []),
    ];
    const args = [
      ...(etcd.command ?? []),
      "--name=m1",
      `--data-dir=${lab.dir}/m1`,
      ...listFlags(1, isMutual),
    ];
    await lab.start("m1", etcd.etcd, args, { place }).waitForOutput(READY);
    const env = { ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key };
    const adopt = ["adopt", `--server=${service.url}`, "--endpoints=https://10.9.0.1:2379"];
    const output = await lab.ok(QUORATE, adopt, { place, env });
    token.QUORATE_JOIN_URL = /^quorate\+http:\S+$/m.exec(output)?.[0] ?? "";
    await lab.ok(QUORATE, ["resize", "2"], { place, env: { ...env, ...token } });

    if (isMutual) {
      await expectExit(start(2), /m1 uses mutual TLS with an operator's CA.*--peer-trusted-ca-file/s);
      await expectExit(start(2, { etcd: listFlags(2, false), env }), /without client authentication, but m1/);
    }
    await start(2, { etcd: listFlags(2, isMutual), env }).waitForOutput(PROMOTED);
    const list = ["--endpoints=https://10.9.0.1:2379", "member", "list"];
    expect(await lab.ok(QUORATE, ["ctl", ...list], { place, env })).toContain("https://10.9.0.2:2380");
  },
);

test("founders name a founder that they cannot reach, and it keeps its slot under a new name and address", async (context) => {
  const { start, operate } = await openSite(context, 3);
  const hidden = start(1, { etcd: listPeerFlags(1, "https", "10.8.0.1") });
  await hidden.waitForOutput(/1 of 3 founders/);
  const second = start(2);
  await second.waitForOutput(/m2 cannot reach m1 at 10.8.0.1:2384.*2 of 3 founders/s);
  await hidden.stop();
  const renamed = start(1, { env: { ETCD_NAME: "renamed" } });
  await renamed.waitForOutput(/2 of 3 founders have registered: m2, renamed/);
  await Promise.all([renamed, second, start(3)].map((program) => program.waitForOutput(READY)));
  expect(await operate("ctl", "member", "list")).toContain("renamed, https://10.9.0.1:2380");
});
