/** Pastes the commands from a token's page into shells, in a clone whose `bin` is not on the PATH. */
import { dirname } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { etcd35, etcd36, etcd37, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { copyCommand, paste, signalGroup } from "#test/support/lab/paste.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate, type QuorateOptions } from "#test/support/lab/quorate.ts";

/** The ports of a system etcd, of `quorate up` and of the README. */
const OCCUPY = `for (const port of [2379, 2389, 2399, 12379, 22379, 32379].flatMap((port) => [port, port + 1]))
  require("net").createServer((socket) => socket.destroy()).listen(port, () => port === 32380 && console.log("occupied"))`;

/** Creates the files that the commands for HTTPS clients name. */
const CERTIFY = `bin/quorate pki init && bin/quorate pki client --name root
bin/quorate pki server --name infra0 --discovery-srv example.com
cp pki/ca.pem . && for end in pem key; do cp pki/infra0-server.$end server.$end; cp pki/root-client.$end client.$end; done`;

interface Workstation {
  readonly service: Quorate;
  /** Returns the first command after the given labels on a token's page. */
  readonly copy: (url: string, ...labels: string[]) => Promise<string>;
  readonly run: (text: string, shell?: string) => Program;
  /** Runs a command to its end, and returns its output. */
  readonly output: (text: string) => Promise<string>;
}

async function openWorkstation(
  context: TestContext,
  options: QuorateOptions,
  nameserver: string,
  version = etcd35,
): Promise<Workstation> {
  const [lab, [, [etcd]]] = openLab(context, requireBoth(namespaces, requireBoth(version, quorateNode)));
  const place = await openNamespace(lab, { addresses: ["10.0.1.10", "10.0.1.11"], nameserver });
  const service = await Quorate.start(lab, { place, ...options });
  const env = { PATH: `${dirname(etcd.etcd)}:${process.env["PATH"]}` };
  const run = (text: string, shell = "bash"): Program => paste(lab, text, { place, env, shell });
  return {
    service,
    run,
    copy: (url, ...labels) => copyCommand(service, url, ...labels),
    async output(text) {
      const program = run(text);
      await program.waitForExit();
      return program.output;
    },
  };
}

/** Starts the page's proxy, and reads the key that the page's check has stored. */
async function startProxy({ copy, run, output }: Workstation, url: string): Promise<Program> {
  const command = await copy(url, ">Add a proxy");
  const proxy = run(command);
  await proxy.waitForOutput(/ready to proxy/);
  const endpoint = /--listen-client-urls (\S+)/.exec(command)?.[1];
  expect(await output(`etcdctl --endpoints ${endpoint} get greeting`)).toBe("greeting\nhello\n");
  return proxy;
}

test("the commands for this machine form clusters by URL and by DNS while the usual ports are in use, and add a member", async (context) => {
  const workstation = await openWorkstation(context, { dns: "127.0.0.1:8053" }, "127.0.0.9");
  const { service, copy, run, output } = workstation;
  await run(`exec '${process.execPath}' -e '${OCCUPY}'`).waitForOutput(/occupied/);
  // A token selects its ports, so fixed tokens cannot collide by chance.
  const [first, second] = ["a", "b"].map((name) => `${service.url}/v2/keys/discovery/${name}`) as [
    string,
    string,
  ];
  for (const url of [first, second]) await service.curl("-X", "PUT", "-d", "value=3", `${url}/_config/size`);
  const createDnsToken = await copy(`${service.url}/?by=members`, ">Or use a shell<");
  const check = async (url: string, client: string): Promise<void> => {
    // `quorate up` suggests this variable.
    const checked = await output(
      `export ETCDCTL_ENDPOINTS=127.0.0.1:2379\n${await copy(url, `>${client}<`)}`,
    );
    expect(checked).toMatch(/^(?:\S+ is healthy.*\n){3}OK\n$/);
    expect(await output(await copy(url, "Find the members in DNS"))).toMatch(/^(?:0 1 \d{5} \S+\n){3}$/);
  };
  const startMembers = async (url: string, shell: string, ...labels: string[]): Promise<Program[]> => {
    const commands = await Promise.all([1, 2, 3].map((n) => copy(url, ...labels, `>local${n}<`)));
    const members = commands.map((command) => run(command, shell));
    for (const member of members) await member.waitForOutput(READY);
    return members;
  };
  const pasted = [
    ...(await startMembers(first, "bash", ">quorate node<")),
    ...(await startMembers(second, "sh", ">etcd 3.5 and older<")),
  ];
  await check(first, "quorate ctl");
  await check(second, "etcdctl");
  pasted.push(await startProxy(workstation, second));
  for (const program of pasted) signalGroup(program, "SIGINT");
  for (const program of pasted) await program.waitForExit();

  // These members have the same names, and must not find the data of the earlier ones.
  const listed = /http\S+/.exec(await output(createDnsToken))?.[0] ?? "";
  await startMembers(listed, "zsh", ">DNS SRV<", ">quorate node<");
  await check(listed, "quorate ctl");
  await startProxy(workstation, listed);

  // With --name-server the members know each other by address, so the form asks for the peer URL in both places.
  const page = await service.curl("-H", "Accept: text/html", listed);
  const [, add = ""] =
    /<code>etcdctl (member add [^<]+)<\/code> with the peer URL that you enter/.exec(page) ?? [];
  const peerUrl = "http://127.0.0.1:13380";
  const [ctl] = (await copy(listed, ">quorate ctl<")).split(" endpoint health");
  const repeat = (command: string) => output(`until ${ctl} ${command}; do sleep 0.5; done`);
  const added = await repeat(add.replace("NAME", "local4").replace("URL", peerUrl));
  await service.curl("-d", `name=local4&url=${peerUrl}`, `${listed}/members`);
  const start = await copy(listed, ">DNS SRV<", ">quorate node<", ">local4<");
  await run(`${start} --initial-cluster-state existing`).waitForOutput(READY);
  await repeat(`member promote ${/Member +(\w+) added/.exec(added)?.[1]}`);
  // The service learns of the promotion with its next look.
  await expect.poll(() => service.status(listed)).toHaveProperty("client_endpoints.length", 4);
  const diagnosis = await output(`bin/quorate doctor ${listed}`);
  expect(diagnosis).toMatch(/4 of 4 members answer.*no errors found/s);
  // An even size is the only fault.
  expect(diagnosis).not.toMatch(/WARNING: (?!4 members tolerate)/);
});

test.for([
  ["3.6", etcd36],
  ["3.7", etcd37],
] as const)(
  "the commands for this machine form a cluster of etcd %s, and add a proxy",
  async ([, version], context) => {
    const workstation = await openWorkstation(context, {}, "127.0.0.9", version);
    const { service, copy, run, output } = workstation;
    const url = await service.newToken("size=3");
    const members: Program[] = [];
    // The page changes with each registration, and a user copies the next command from the new page.
    for (const n of [1, 2, 3]) {
      members.push(run(await copy(url, ">etcd 3.6 and newer<", `>local${n}<`)));
      await expect.poll(() => service.status(url)).toHaveProperty("missing", 3 - n);
    }
    for (const member of members) await member.waitForOutput(READY);
    expect(await output(await copy(url, ">etcdctl<"))).toMatch(/^(?:\S+ is healthy.*\n){3}OK\n$/);
    await startProxy(workstation, url);
  },
);

test("the DNS commands on a cluster's page each start a member, also with TLS for clients", async (context) => {
  const options = { flags: ["--dns-allow-domain", "example.com"], dns: "127.0.0.1:53", host: "10.0.1.10" };
  const { service, copy, run, output } = await openWorkstation(context, options, "127.0.0.1");

  const listed = await service.newToken(
    "domain=example.com&member=infra0=http://10.0.1.10:2380&client-scheme=https",
  );
  await output(CERTIFY);
  const byDns = await copy(listed, ">DNS SRV<");
  expect(byDns).toContain("--initial-advertise-peer-urls http://infra0.example.com:2380");
  await run(byDns).waitForOutput(READY);
  for (const client of [">quorate ctl<", ">etcdctl<"]) {
    const checked = await output(`PATH=$PWD/bin:$PATH\n${await copy(listed, client)}`);
    expect(checked).toMatch(/^https:\S+ is healthy.*\nOK\n$/);
  }
  const clientUrl = await copy(listed, ">Client URL<");
  expect(
    await output(`curl -sS --cacert ca.pem --cert client.pem --key client.key ${clientUrl}/health`),
  ).toContain('"health":"true"');
  const local = await service.newToken("size=1&member=local=http://127.0.0.1:12380");
  await run(await copy(local, ">DNS SRV<", ">etcd<")).waitForOutput(READY);
});
