/** Tests the files in deploy/ for HAProxy in front of three members, and for proxies with TLS in front of the service. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  etcd34,
  etcd37,
  type Found,
  findProgram,
  QUORATE,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { READY, startMember, WAITING } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { BALANCERS, FRONT_ENDS, startNginx } from "./balancers.ts";
import { copyDeployFile, DEPLOY, MEMBERS, startMembers } from "./files.ts";

const requireNamespaces = <T>(found: Found<T>): Found<T> =>
  namespaces.type === "missing" ? namespaces : found;

test("HAProxy balances over all members in turn, and skips one that is down", async (context) => {
  const [lab, [haproxy, node]] = openLab(
    context,
    requireNamespaces(requireBoth(findProgram("haproxy"), quorateNode)),
  );
  const front = "10.0.1.5:2379";
  const place = await openNamespace(lab, { addresses: [...MEMBERS, "10.0.1.5"], nameserver: "127.0.0.1" });
  // The members share this machine, and use the same port on their own addresses.
  const changed = {
    "bind :2379": `bind ${front}`,
    "inter 2s": "inter 200ms",
    // Without this setting, the interval is also the time limit of a check.
    "timeout connect 5s": "timeout connect 5s\n    timeout check 10s",
  };
  const config = copyDeployFile(lab, "haproxy/haproxy.cfg", changed);
  expect(await lab.ok(haproxy, ["-c", "-f", config])).toBe("Configuration file is valid");

  const all = MEMBERS.map((address, i) => `infra${i}=http://${address}:2380`).join(",");
  const members = await startMembers(lab, node, place, ["--initial-cluster", all]);
  lab.start("haproxy", haproxy, ["-db", "-f", config], { place });

  const runEtcdctl = (...args: readonly string[]): Promise<string> =>
    lab.ok(node.etcdctl, [`--endpoints=${front}`, ...args], { place, env: { ETCDCTL_API: "3" } });
  /** Returns the members that serve three consecutive requests. */
  const listRespondingMembers = async (): Promise<ReadonlySet<number>> => {
    const ids = new Set<number>();
    for (let i = 0; i < 3; i++) {
      // Use `get`, because `endpoint status` opens two connections, and so can reach the same one of two members each time.
      const { header } = JSON.parse(await runEtcdctl("get", "greeting", "-w", "json")) as {
        header: { member_id: number };
      };
      ids.add(header.member_id);
    }
    return ids;
  };
  await eventually(
    "all three answer in turn",
    async () => observe(await listRespondingMembers()).size === 3 || undefined,
  );
  expect(await runEtcdctl("put", "greeting", "hello")).toBe("OK");

  await members[0]?.program.stop("SIGKILL");
  await eventually("the other two have a leader", () => runEtcdctl("get", "greeting"));
  // During the election, the remaining members failed the health check.
  await eventually(
    "the other two answer in turn",
    async () => observe(await listRespondingMembers()).size === 2 || undefined,
  );
  expect(await runEtcdctl("put", "greeting", "hello again")).toBe("OK");
});

test("nginx terminates TLS in front of the service, for v2 and v3 discovery", async (context) => {
  const [lab, [nginx, etcd]] = openLab(context, requireNamespaces(requireBoth(findProgram("nginx"), etcd34)));
  const name = "discovery.example.com";
  const place = await openNamespace(lab, { nameserver: "127.0.0.1", hosts: [`127.0.0.1 ${name}`] });
  const flags = ["--trust-proxy", "127.0.0.1", "--public-url", `https://${name}`];
  const service = await Quorate.start(lab, { place, port: 8087, dns: "127.0.0.1:8053", flags });
  const authority = await makeAuthority(lab);
  const certificate = await authority.issue("discovery", [`DNS:${name}`]);
  await startNginx(lab, nginx, "nginx/quorate.conf", certificate, place);

  const curl = (path: string, ...args: readonly string[]): Promise<string> =>
    lab.ok("curl", ["-sS", "--cacert", authority.ca, ...args, `https://${name}${path}`], { place });
  await eventually("nginx listens", () => curl("/health", "--fail"));
  const token = await curl("/new?size=2", "--fail");
  expect(token).toMatch(new RegExp(`^https://${name}/[0-9a-f]{32}$`));
  // The service treats all these spellings as the same page.
  for (const path of ["/metrics", "/metrics/", "//metrics?x", "/%6Detrics"])
    expect([path, await curl(path, "-o", "/dev/null", "-w", "%{http_code}")]).toEqual([path, "403"]);

  const start = async (i: number): ReturnType<typeof startMember> =>
    startMember(lab, etcd, {
      name: `infra${i}`,
      place,
      clientPort: 12379 + i * 10,
      peerPort: 12380 + i * 10,
      flags: ["--discovery", token],
      // etcd uses the system's trust store for discovery.
      env: { SSL_CERT_FILE: authority.ca },
    });
  const first = await start(0);
  await first.program.waitForOutput(WAITING);
  const second = await start(1);
  await Promise.all([first.program.waitForOutput(READY), second.program.waitForOutput(READY)]);
  const { members } = await service.status(`${service.url}${new URL(token).pathname}`);
  expect(members.map((member) => member.name)).toEqual(["infra0", "infra1"]);

  const size = `/_etcd/registry/${token.slice(-32)}/_config/size`;
  const v3 = [
    `--endpoints=https://${name}:443`,
    `--cacert=${authority.ca}`,
    "get",
    "--print-value-only",
    size,
  ];
  expect(await lab.ok(etcd.etcdctl, v3, { place, env: { ETCDCTL_API: "3" } })).toBe("2");
});

/** Returns the arguments that a file's first comment gives for a service on the internet. */
function readPublicCommand(file: string, placeholders: Readonly<Record<string, string>>): string[] {
  const text = readFileSync(join(DEPLOY, file), "utf8").replace("\\\n#", "");
  const [, command, added] = /quorate (serve .+)\n# On the internet, add `(.+?)`/.exec(text) ?? [];
  expect(added, `what ${file} says to add on the internet`).toBeDefined();
  const fill = (word: string): string => placeholders[word] ?? word;
  return `${command} ${added}`
    .replaceAll(/ADDRESS_OF_\w+/g, "BALANCER")
    .replaceAll(/[A-Z]+|…/g, fill)
    .split(/ +/);
}

test.for([{ name: "nginx", file: "nginx/quorate.conf", start: startNginx }, ...BALANCERS])(
  "$file leaves the machine's other sites alone",
  async ({ name, file, start }, context) => {
    const [lab, program] = openLab(context, requireNamespaces(findProgram(name)));
    const place = await openNamespace(lab, {
      nameserver: "127.0.0.1",
      hosts: ["127.0.0.1 shop.example.com"],
    });
    const authority = await makeAuthority(lab);
    const shop = await authority.issue("shop", ["DNS:shop.example.com"]);
    const site =
      name === "nginx"
        ? {
            config: `server { listen 443 ssl; server_name shop.example.com; ssl_certificate ${shop.cert};
  ssl_certificate_key ${shop.key}; return 200 "shop"; }`,
            url: "https://shop.example.com/metrics",
            page: /^shop$/,
          }
        : {
            // HAProxy's page of statistics shows the limit for the whole process, which ours must not become.
            config: `defaults\n mode http\n timeout client 1m\nfrontend shop\n bind :80\n stats uri /metrics\n`,
            url: "http://shop.example.com/metrics",
            page: /maxconn = <\/b> (?!5000;)\d+;/,
          };
    const certificate = await authority.issue("discovery", ["DNS:discovery.example.com"]);
    await start(lab, program, file, certificate, place, site.config);
    const read = (): Promise<string> =>
      lab.ok("curl", ["-fsS", "--cacert", authority.ca, site.url], { place });
    expect(await eventually("the other site answers", read)).toMatch(site.page);
  },
);

test.for([
  { name: "nginx", file: "nginx/quorate.conf", start: startNginx, hosts: ["127.0.0.1"] },
  ...BALANCERS.map((balancer) => ({ ...balancer, hosts: FRONT_ENDS })),
])(
  "with the flags that $file gives for the internet, etcd boots, and each client has its own limit",
  async ({ name, file, start, hosts }, context) => {
    const [lab, [program, etcd]] = openLab(
      context,
      requireNamespaces(requireBoth(findProgram(name), etcd34)),
    );
    const host = "discovery.example.com";
    const [flooder, bystander] = ["198.51.100.7", "203.0.113.7"] as const;
    const place = await openNamespace(lab, {
      addresses: [...FRONT_ENDS, flooder, bystander],
      nameserver: "127.0.0.1",
      hosts: [`127.0.0.1 ${host}`],
    });
    const authority = await makeAuthority(lab);
    await start(lab, program, file, await authority.issue("discovery", [`DNS:${host}`]), place);
    const store = await startMember(lab, etcd, { name: "store", place, flags: [] });
    await store.program.waitForOutput(READY);
    const adminKeys = join(lab.dir, "admin.keys");
    writeFileSync(adminKeys, "ops Zq3vN8xK1mW7tB5yR2cL9hF4\n");
    const services = hosts.map((address) => {
      const args = readPublicCommand(file, {
        ADDRESS: address,
        BALANCER: FRONT_ENDS.join(),
        FILE: adminKeys,
        "…": store.clientUrl,
      });
      // The front ends share this machine, so each gets port 53 of one address.
      args.push(`--listen-dns=${address}:53`, `--data-dir=${join(lab.dir, address)}`);
      return lab.start("quorate", QUORATE, args, { place });
    });
    await Promise.all(services.map((service) => service.waitForOutput(/ready to serve discovery requests/)));

    const curl = (client: string, path: string, ...args: readonly string[]): Promise<string> =>
      lab.ok(
        "curl",
        ["-sS", "--cacert", authority.ca, "--interface", client, ...args, `https://${host}${path}`],
        { place },
      );
    const boot = async (kind: typeof etcd, toFlags: (url: string) => string[]): Promise<void> => {
      const url = await eventually("the balancer has a front end", () =>
        curl(bystander, "/new?size=2", "--fail"),
      );
      const options = { place, flags: toFlags(url), env: { SSL_CERT_FILE: authority.ca } };
      const first = await startMember(lab, kind, { name: "infra0", ...options });
      await first.program.waitForOutput(WAITING);
      const second = await startMember(lab, kind, { name: "infra1", ...options });
      await Promise.all([first.program.waitForOutput(READY), second.program.waitForOutput(READY)]);
    };
    await boot(etcd, (url) => ["--discovery", url]);
    if (etcd37.type === "found")
      await boot(etcd37.value, (url) => [
        `--discovery-token=${url.slice(-32)}`,
        `--discovery-endpoints=https://${host}:443`,
        "--discovery-insecure-transport=false",
        `--discovery-cacert=${authority.ca}`,
      ]);

    const statusOnly = ["-o", "/dev/null", "-w", "%{http_code} "];
    expect(await curl(flooder, "/new?size=[1-9]&label=a[1-9]", "--parallel", ...statusOnly)).toContain("429");
    expect(await curl(bystander, "/new", ...statusOnly)).toBe("200");
    // The limit refills within a second, so only the log proves that the service tells the two clients apart.
    await expect
      .poll(() => services.map(({ output }) => output).join())
      .toContain(`"remote-addr":"${flooder}"`);
  },
);
