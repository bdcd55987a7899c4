/**
 * Token and DNS bootstraps that really fail, in a network namespace with three addresses, real members and `quorate
 * serve`.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import {
  type Member,
  REGISTERED,
  startMember,
  startSingleMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { prepareCustomToken, Quorate } from "#test/support/lab/quorate.ts";
import { containing, runDoctor, waitUntilCaughtUp } from "./examine.ts";

const ADDRESSES = ["10.0.1.10", "10.0.1.11", "10.0.1.12"];
/** Long timeouts keep a busy test machine from causing findings. */
const PATIENT = ["--election-timeout=20000", "--heartbeat-interval=2000"];

const needed = namespaces.type === "missing" ? namespaces : etcd35;

/** The command line of a member, as its unit file has it. */
function buildCommand(name: string, host: string, dataDir: string, ...flags: readonly string[]): string[] {
  const peers = `http://${host}:2380`;
  const clients = `http://${host}:2379`;
  return [
    "etcd",
    "--name",
    name,
    "--data-dir",
    dataDir,
    ...PATIENT,
    ...flags,
    "--listen-peer-urls",
    peers,
    "--initial-advertise-peer-urls",
    peers,
    "--listen-client-urls",
    clients,
    "--advertise-client-urls",
    clients,
  ];
}

test("doctor diagnoses each stage and fault of a token bootstrap", async (context) => {
  const [lab, etcd] = openLab(context, needed);
  const place = await openNamespace(lab, { addresses: ADDRESSES, nameserver: "127.0.0.1" });
  const service = await Quorate.start(lab, { place });
  const url = await service.newToken();
  const examine = (args: readonly string[]): ReturnType<typeof runDoctor> => runDoctor(lab, args, { place });
  const start = (name: string, host: string): Promise<Member> =>
    startMember(lab, etcd, {
      name,
      host,
      place,
      clientPort: 2379,
      peerPort: 2380,
      flags: ["--discovery", url, ...PATIENT],
      dataDir: join(lab.dir, name),
    });
  const own = (name: string, host: string, ...flags: readonly string[]): string[] => [
    "--",
    ...buildCommand(name, host, join(lab.dir, name), "--discovery", url, ...flags),
  ];

  expect(await examine([url.replace(/[0-9a-f]{32}$/, "0".repeat(32))])).toEqual({
    token_unknown: containing("expired, was deleted"),
  });
  expect(await examine([url.replace("http:", "https:")])).toEqual({
    token_unreachable: containing("serves http, not https"),
  });
  expect(await examine([url.replace(/:\d+\//, ":1/")])).toEqual({
    token_unreachable: containing("connection refused"),
  });

  const members = [await start("infra1", "10.0.1.10"), await start("infra2", "10.0.1.11")];
  await Promise.all(members.map(async ({ program }) => program.waitForOutput(REGISTERED)));
  expect(await examine([url])).toEqual({
    token_incomplete: containing("waiting for 1 more member"),
  });
  expect(await examine(own("infra3", "10.0.1.12"))).toEqual({
    token_incomplete: containing("infra3 has not registered"),
  });
  const [, base = "", token = ""] = /^(.*)\/(\w+)$/.exec(url) ?? [];
  const byRpc = ["--discovery-token", token, "--discovery-endpoints", base];
  expect(
    await examine(["--", ...buildCommand("infra3", "10.0.1.12", join(lab.dir, "infra3"), ...byRpc)]),
  ).toEqual({
    token_spelling: containing("or the other protocol"),
    token_incomplete: containing("waiting for 1 more member; infra3 has not registered"),
  });
  expect(await examine(own("infra2", "10.0.1.12"))).toEqual({
    token_incomplete: containing(""),
    name_taken: containing("infra2 is already registered"),
  });

  members.push(await start("infra3", "10.0.1.12"));
  await waitUntilReady(members);
  await waitUntilCaughtUp(lab, members, place);
  expect(await examine([url])).toEqual({});
  expect(await examine(["http://10.0.1.10:2379/d1f3"])).toEqual({
    token_foreign: containing("is not a discovery service"),
  });
  expect(await examine(own("infra1", "10.0.1.10"))).toEqual({});
  expect(
    await examine(
      own("infra4", "10.0.1.10", "--force-new-cluster=false").map((word) =>
        word.replace(/:23(?=\d\d$)/, ":24"),
      ),
    ),
  ).toEqual({ token_full: containing("infra4 is not a member") });

  // On SIGTERM, a leader hands over first. Otherwise the others would lack a leader for the long election timeout.
  await members.at(-1)?.program.stop("SIGTERM");
  expect(await examine(own("infra3", "10.0.1.12").map((word) => word.replace(":2380", ":2390")))).toEqual({
    peer_url_changed: containing("expects infra3 at http://10.0.1.12:2380"),
    member_unreachable: containing(""),
  });
  rmSync(join(lab.dir, "infra3"), { recursive: true });
  expect(await examine(own("infra3", "10.0.1.12"))).toEqual({
    member_lost_data: containing("duplicate id"),
    member_unreachable: containing("infra3"),
  });
});

test("doctor finds conflicting and unreachable registrations in a token stored in etcd", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const registry = await startSingleMember(lab, etcd, "registry");
  const twins = await prepareCustomToken(lab, registry.clientUrl, "twins", 3);
  const start = (discovery: string, name: string, advertised: string): Promise<Member> =>
    startMember(lab, etcd, { name, advertised, flags: ["--discovery", discovery] });
  const same = [await start(twins, "infra1", "127.0.0.1"), await start(twins, "infra1", "127.0.0.1")];
  await Promise.all(same.map(async ({ program }) => program.waitForOutput(REGISTERED)));
  expect(await runDoctor(lab, [twins])).toEqual({
    token_incomplete: containing(""),
    duplicate_name: containing('found duplicate name: "infra1"'),
  });

  const deaf = await prepareCustomToken(lab, registry.clientUrl, "deaf", 3);
  const members = [await start(deaf, "infra1", "infra1.invalid"), await start(deaf, "infra2", "localhost")];
  await Promise.all(members.map(async ({ program }) => program.waitForOutput(REGISTERED)));
  expect(await runDoctor(lab, [deaf])).toEqual({
    token_incomplete: containing(""),
    address_unreachable: containing("infra2 advertises http://localhost:"),
    peer_nameless: containing("infra1 (http://infra1.invalid:"),
  });
});

/** Starts dnsmasq as the machine's caching resolver, which forwards to quorate. */
async function startResolver(lab: Lab, place: Place, dnsmasq: string): Promise<void> {
  const program = lab.start(
    "dnsmasq",
    dnsmasq,
    [
      "--no-daemon",
      "--no-resolv",
      "--no-hosts",
      // A DNS token's records could otherwise expire just when the test needs them to be stale.
      "--min-cache-ttl=300",
      "--listen-address=127.0.0.1",
      "--bind-interfaces",
      "--user=root",
      "--log-facility=-",
      "--conf-file=/dev/null",
      "--pid-file=",

      "--server=/example.com/10.0.1.10",
      "--server=/broken.example/10.0.1.12",
      "--local=/elsewhere.example/",
    ],
    { place },
  );
  await program.waitForOutput(/started, version/);
}

test("doctor diagnoses missing, failing, mismatched and stale records of a DNS bootstrap", async (context) => {
  const tools = requireBoth(needed, findProgram("dnsmasq"));
  const [lab, [etcd, dnsmasq]] = openLab(context, tools);
  const place = await openNamespace(lab, { addresses: ADDRESSES, nameserver: "127.0.0.1" });
  await startResolver(lab, place, dnsmasq);
  const allowed = ["--dns-allow-domain", "example.com"];
  const server = ["--dns-name-server", "ns.example.com", "--dns-name-server-address", "10.0.1.10"];
  const service = await Quorate.start(lab, { place, dns: "10.0.1.10:53", flags: [...allowed, ...server] });
  const createDnsToken = async (domain: string, ...urls: readonly string[]): Promise<string> =>
    service.newToken(
      `size=${urls.length}&domain=${domain}&${urls.map((url, at) => `member=infra${at + 1}=${url}`).join("&")}`,
    );
  const examine = (args: readonly string[]): ReturnType<typeof runDoctor> => runDoctor(lab, args, { place });
  const own = (host: string, domain: string, change: (word: string) => string = (word) => word): string[] => [
    "--",
    ...buildCommand("infra1", host, join(lab.dir, "new"), "--discovery-srv", domain).map(change),
  ];

  expect(await examine(["none.example.com"])).toEqual({
    srv_missing: containing("_etcd-server._tcp.none.example.com"),
  });
  // No server answers for this domain, so a short timeout saves time.
  expect(await examine(["--timeout=4s", "broken.example"])).toEqual({
    dns_failing: containing("the SRV lookup for broken.example failed"),
  });

  await createDnsToken(
    "half.example.com",
    "http://10.0.1.10:2380",
    "http://10.0.1.11:2380",
    "http://host.elsewhere.example:2380",
  );
  expect(await examine(["half.example.com"])).toEqual({
    target_without_address: containing("host.elsewhere.example"),
    peer_refused: containing(""),
  });

  const hosts = ADDRESSES.map((host) => `http://${host}:2380`);
  const first = await createDnsToken("example.com", ...hosts);
  const members = await Promise.all(
    ADDRESSES.map(async (host, at) => {
      const name = `infra${at + 1}`;
      const flags = ["--discovery-srv", "example.com", ...PATIENT];
      return startMember(lab, etcd, {
        name,
        host,
        place,
        clientPort: 2379,
        peerPort: 2380,
        flags,
        dataDir: join(lab.dir, name),
      });
    }),
  );
  await waitUntilReady(members);
  await waitUntilCaughtUp(lab, members, place);
  expect(await examine(["example.com"])).toEqual({});
  expect(
    await examine([...own("10.0.1.10", "example.com"), `--data-dir=${join(lab.dir, "infra1")}`]),
  ).toEqual({});
  expect(await examine(own("10.0.1.10", "example.com", (word) => word.replace(":2380", ":2381")))).toEqual({
    port_in_use: containing("10.0.1.10:2379"),
    srv_without_self: containing("cannot find local etcd member"),
  });
  expect(
    await examine([
      ...own("10.0.1.10", "example.com", (word) => word.replace(/^http(:.*2380)$/, "https$1")),
      "--peer-auto-tls",
    ]),
  ).toEqual({
    port_in_use: containing("10.0.1.10:2379"),
    srv_scheme: containing("the records are for http"),
  });

  // Create the token again while the resolver still caches the old records.
  await service.curl("-X", "DELETE", first);
  await createDnsToken("example.com", ...hosts.slice(0, 2), "http://10.0.1.12:2480");
  expect(await examine(["example.com"])).toEqual({
    resolver_stale: containing("has stale records for example.com"),
  });
});
