/** The text of the commands on a cluster's page. test/e2e/discovery/page-commands.test.ts checks that they work. */

import { spawnSync } from "node:child_process";
import { assert, constantFrom, property, string } from "fast-check";
import { expect, test } from "vitest";
import { formatPlannedClientUrl, listKnownMembers } from "#discovery/http/browser/planned-members.ts";
import {
  type CommandContext,
  chooseNameServer,
  listDnsMethods,
  listUrlMethods,
  type StartCommand,
} from "#discovery/http/browser/start-commands.ts";
import type { DnsMember, MemberId, TokenCluster } from "#discovery/rules/cluster.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import {
  BASE_URL,
  newCluster,
  newDnsCluster,
  request,
  TOKEN,
  withRegistrations,
} from "#test/unit/discovery/support/make.ts";

function listStartMethods(cluster: TokenCluster, context: CommandContext) {
  return cluster.kind === "dns"
    ? listDnsMethods(cluster, context)
    : listUrlMethods(requireOpen(cluster), context);
}

const context = {
  defaultClientPort: 2379,
  base: BASE_URL,
  discoveryUrl: `${BASE_URL}/${TOKEN}`,
  records: [],
};
const local = {
  ...context,
  base: "http://127.0.0.1:8087",
  discoveryUrl: `http://127.0.0.1:8087/${TOKEN}`,
  domain: "d.test",
  dnsAddress: { host: "127.0.0.1", port: 8053 },
};
const startCommands = (
  cluster: TokenCluster,
  given: CommandContext,
  method = "Several machines",
): readonly StartCommand[] =>
  listStartMethods(cluster, given).find(({ label }) => label === method)?.offers ?? [];
const localText = (cluster: TokenCluster, method = "This machine"): string =>
  startCommands(cluster, local, method)[0]
    ?.commands.map(({ text }) => text)
    .join("\n") ?? "";
const programs = (cluster: TokenCluster): string[] =>
  startCommands(cluster, context).map(({ program }) => program);

test("for an open token, one start command fits every machine", () => {
  expect(startCommands(newCluster(3), context)[1]).toEqual({
    program: "etcd 3.6 and newer",
    commands: [
      {
        name: undefined,
        text: String.raw`IP=$(hostname -I | cut -d' ' -f1)
etcd --name $(hostname) \
  --discovery-token 0123456789abcdef0123456789abcdef \
  --discovery-endpoints http://quorate.example:8087 \
  --initial-advertise-peer-urls http://$IP:2380 \
  --listen-peer-urls http://$IP:2380 \
  --advertise-client-urls http://$IP:2379 \
  --listen-client-urls http://$IP:2379,http://127.0.0.1:2379`,
      },
    ],
  });
});

test("the first member's protocol limits the commands offered, and a complete cluster gets none", () => {
  expect(programs(newCluster(3))).toEqual(["etcd 3.5 and older", "etcd 3.6 and newer", "quorate node"]);
  expect(programs(withRegistrations(newCluster(3), request(1)))).toEqual([
    "etcd 3.5 and older",
    "quorate node",
  ]);
  const v3 = withRegistrations(newCluster(3), request(1, { protocol: "v3", id: "a1" as MemberId }));
  expect(programs(v3)).toEqual(["etcd 3.6 and newer", "quorate node"]);
  expect(startCommands(v3, context)[1]?.commands[0]?.text).toContain(`--discovery-token ${TOKEN}`);
  expect(programs(withRegistrations(newCluster(1), request(1)))).toEqual([]);
});

test("the commands use https and certificates if a registered member uses https", () => {
  const secure = withRegistrations(
    newCluster(3),
    request(1, { id: "a1" as MemberId, value: "m1=https://m1.test:2380" }),
  );
  const text = startCommands(secure, context)[0]?.commands[0]?.text;
  expect(text).toContain("--listen-peer-urls https://$IP:2380");
  expect(text).toContain("--peer-client-cert-auth --peer-trusted-ca-file peer-ca.pem");
});

test.each([
  ["http", undefined, "http"],
  ["https", undefined, "https"],
  ["http", "https", "https"],
  ["https", "http", "http"],
] as const)(
  "with %s peers and the client scheme %s, members only serve clients over %s",
  (peers, clientScheme, expected) => {
    const settings = { clientScheme };
    const listOn = (host: string) =>
      newDnsCluster([{ name: "a", peerUrl: `${peers}://${host}:2380` }], { settings });
    const openOn = (host: string) =>
      withRegistrations(
        newCluster(3, { settings }),
        request(1, { id: "a1" as MemberId, value: `a=${peers}://${host}:2380` }),
      );
    const clusters = ["10.0.0.1", "127.0.0.1"].flatMap((host) => [listOn(host), openOn(host)]);
    const offers = clusters
      .flatMap((cluster) => listStartMethods(cluster, local))
      .flatMap((method) => method.offers);
    expect(offers).toHaveLength(8);
    for (const { text } of offers.flatMap(({ commands }) => commands)) {
      expect(new Set(text.match(/(?<=client-urls |,)https?/g))).toEqual(new Set([expected]));
      expect(text.includes(" --client-cert-auth")).toBe(expected === "https");
    }
  },
);

test("each member of a DNS token has its own command, which uses its DNS name for SRV discovery", () => {
  const members = [
    { name: "a", peerUrl: "http://a.test:2380" },
    { name: "b", peerUrl: "http://[fd00::2]:7001" },
  ];
  const cluster = newDnsCluster(members, { settings: { domain: "e.example.com" } });
  const withDns = { ...context, domain: "e.example.com" };
  const [byDns, byNode] = startCommands(cluster, withDns, "DNS SRV");
  expect(listStartMethods(cluster, withDns).map(({ label }) => label)).toEqual(["DNS SRV"]);
  expect(byDns?.note).toContain("3.4 finds only");
  expect(byDns?.commands.map(({ text }) => text)).toEqual([
    String.raw`etcd --name a \
  --discovery-srv e.example.com \
  --initial-advertise-peer-urls http://a.test:2380 \
  --listen-peer-urls http://0.0.0.0:2380 \
  --advertise-client-urls http://a.test:2379 \
  --listen-client-urls http://0.0.0.0:2379`,
    String.raw`etcd --name b \
  --discovery-srv e.example.com \
  --initial-advertise-peer-urls http://b.e.example.com:7001 \
  --listen-peer-urls 'http://[fd00::2]:7001' \
  --advertise-client-urls http://b.e.example.com:2379 \
  --listen-client-urls 'http://[fd00::2]:2379,http://127.0.0.1:2379'`,
  ]);
  expect(byNode?.commands[1]?.text).toContain("--discovery-srv e.example.com");
  expect(byNode?.commands[1]?.text).toContain("--initial-advertise-peer-urls 'http://[fd00::2]:7001'");
});

/** The service only accepts host labels as names, but the commands do not rely on that. */
const withAnyNames = (members: readonly DnsMember[]): TokenCluster => ({
  ...newDnsCluster([{ name: "m", peerUrl: "http://10.0.0.1:2380" }]),
  members,
});

test("member names and discovery URLs are shell-quoted in the commands", () => {
  const members = [{ name: "it's $(reboot)", peerUrl: "http://10.0.0.1:2380" }];
  const discoveryUrl = `${BASE_URL}/v2/keys/discovery/$(reboot)`;
  const [offer] = startCommands(newCluster(3), { ...context, discoveryUrl });
  const [byDns] = startCommands(withAnyNames(members), local, "DNS SRV");
  expect(byDns?.commands[0]?.text).toContain(String.raw`etcd --name 'it'\''s $(reboot)' `);
  expect(offer?.commands[0]?.text).toContain(`--discovery '${discoveryUrl}' `);
});

test("only v3 discovery over https mentions --discovery-cacert", () => {
  const notes = startCommands(newCluster(3), { ...context, base: "https://d.test" }).map(({ note }) => note);
  expect(notes).toEqual([
    expect.not.stringContaining("cacert"),
    expect.stringContaining("--discovery-cacert FILE"),
    undefined,
  ]);
});

test.each([
  ["https://d.test", "https://d.test:443 \\\n  --discovery-insecure-transport=false "],
  ["http://[fd00::1]", "'http://[fd00::1]:80' \\\n  --initial"],
])("v3 discovery at %s names the port, and enables TLS for https", (base, flags) => {
  const text = startCommands(newCluster(3), { ...context, base })[1]?.commands[0]?.text;
  expect(text).toContain(`--discovery-endpoints ${flags}`);
});

test("commands use the token's client port", () => {
  const [offer] = startCommands(newCluster(3, { settings: { clientPort: 4001 } }), context);
  expect(offer?.commands[0]?.text).toContain("--listen-client-urls http://$IP:4001,http://127.0.0.1:4001");
});

test("a token without a client port uses the service's default", () => {
  const [offer] = startCommands(newCluster(3), { ...context, defaultClientPort: 4001 });
  expect(offer?.commands[0]?.text).toContain("--advertise-client-urls http://$IP:4001");
});

test("the v2 command has a note for etcd 3.7 that suggests a method the token still allows", () => {
  expect(startCommands(newCluster(3), context)[0]?.note).toMatch(/ETCD_DISCOVERY.*--discovery-token/);
  expect(startCommands(withRegistrations(newCluster(3), request(1)), context)[0]?.note).toContain(
    "quorate discover",
  );
});

test("a loopback URL offers this machine first, and never says to run a command on each machine", () => {
  const labels = (cluster: TokenCluster, given: CommandContext): string[] =>
    listStartMethods(cluster, given).map(({ label }) => label);
  expect(labels(newCluster(3), local)).toEqual(["This machine"]);
  expect(labels(newCluster(3), context)).toEqual(["Several machines", "This machine"]);
  const here = withRegistrations(newCluster(3), request(1, { value: "m1=http://127.0.0.1:12380" }));
  expect(labels(here, context)).toEqual(["This machine"]);
  for (const cluster of [newCluster(3), newCluster(11), here, withRegistrations(newCluster(3), request(1))])
    expect(JSON.stringify(listStartMethods(cluster, local))).not.toContain("each machine");
});

test("the commands for this machine start only the missing members, on the ports that the next step uses", () => {
  const starts = (cluster: TokenCluster): string[][] =>
    Array.from(
      localText(cluster).matchAll(/--name (\S+).*?--listen-peer-urls (\S+).*?--listen-client-urls (\S+)/gs),
      (match) => match.slice(1),
    );
  const all = starts(newCluster(3));
  expect(all).toHaveLength(3);
  const requests = all.map(([name, url], at) =>
    request(at + 1, { value: `${name}=${url}`, from: "127.0.0.1" }),
  );
  expect(starts(withRegistrations(newCluster(3), ...requests.slice(1, 2)))).toEqual([all[0], all[2]]);
  expect(
    listKnownMembers(withRegistrations(newCluster(3), ...requests), 2379).map(formatPlannedClientUrl),
  ).toEqual(all.map((each) => each[2]));
});

test("members that are listed on neighbouring ports get client ports that are free", () => {
  const members = [2380, 2381, 2382].map((port) => ({
    name: `m${port}`,
    peerUrl: `http://localhost:${port}`,
  }));
  const text = localText(newDnsCluster(members), "DNS SRV");
  expect(new Set(text.match(/localhost:\d+/g)).size).toBe(6);
  expect(text).toMatch(/--discovery-srv d\.test \\\n +--name-server 127\.0\.0\.1:8053 /);
});

test.each([
  ["http://localhost:8087", "0.0.0.0", 8053, { host: "localhost", port: 8053 }],
  ["http://[::1]:8087", "::1", 53, { host: "[::1]", port: 53 }],
  ["http://10.0.1.1:8087", "::", 8053, { host: "10.0.1.1", port: 8053 }],
  ["http://10.0.1.1:8087", "127.0.0.1", 8053, undefined],
  ["https://d.test", "10.0.1.1", 53, undefined],
])("the name server for a user of %s, with DNS on %s port %i, is %j", (base, host, port, expected) => {
  expect(chooseNameServer({ ...context, base, dnsAddress: { host, port } })).toEqual(expected);
});

test("a shell passes any stored name and any discovery URL to the program unchanged", async () => {
  const unit = constantFrom(..."a'\"\\$(){}`;&|<>*?~!# ".split(""), "$(echo x)", "../");
  const hostile = string({ unit, minLength: 1, maxLength: 12 });
  const readArguments = (offers: readonly StartCommand[]): string => {
    const offer = offers.find(({ program }) => program.startsWith("etcd"));
    const script = `etcd() { printf '%s\\n' "$@"; }\nhostname() { echo a; }\n${offer?.commands[0]?.text}`;
    const { stdout, stderr } = spawnSync("sh", ["-c", script], { encoding: "utf8" });
    expect(stderr).toBe("");
    return stdout;
  };
  const places = constantFrom(["127.0.0.1", "This machine"], ["10.0.0.1", "Several machines"]);
  await assert(
    property(hostile, hostile, places, (name, query, [host, method]) => {
      const listed = withAnyNames([{ name, peerUrl: `http://${host}:2380` }]);
      expect(readArguments(startCommands(listed, local, "DNS SRV"))).toContain(
        `--name\n${name}\n--discovery-srv\n`,
      );
      const discoveryUrl = `${BASE_URL}/${TOKEN}?${query}`;
      expect(readArguments(startCommands(newCluster(1), { ...context, discoveryUrl }, method))).toContain(
        `--discovery\n${discoveryUrl}\n`,
      );
    }),
    { numRuns: 40 },
  );
});

test("each member on this machine gets one plain command, with a data directory that no other token uses", () => {
  expect(
    localText(newCluster(1))
      .replace(/-[0-9a-f]+ /, "-HASH ")
      .replaceAll(/:\d{5}/g, ":PORT"),
  ).toBe(
    String.raw`quorate node --data-dir quorate-demo/local1-HASH --name local1 \
  --discovery http://127.0.0.1:8087/0123456789abcdef0123456789abcdef \
  --initial-advertise-peer-urls http://127.0.0.1:PORT \
  --listen-peer-urls http://127.0.0.1:PORT \
  --advertise-client-urls http://127.0.0.1:PORT \
  --listen-client-urls http://127.0.0.1:PORT`,
  );
  const members = ["../a", "__/a"].map((name, at) => ({ name, peerUrl: `http://127.0.0.1:1${at}380` }));
  const cluster = withAnyNames(members);
  const other = { ...cluster, token: `${TOKEN}0` as TokenCluster["token"] };
  const folders = [cluster, other].flatMap(
    (each) => localText(each, "DNS SRV").match(/quorate-demo\/[\w-]+ /g) ?? [],
  );
  expect(new Set(folders).size).toBe(4);
});

test("only a visitor on the machine of a service that runs from a clone gets `bin/quorate`", () => {
  const readProgram = (given: CommandContext): string | undefined =>
    startCommands(newCluster(1), given, "This machine")[0]?.commands[0]?.text.split(" ", 1)[0];
  expect(readProgram({ ...local, isInstalled: false })).toBe("bin/quorate");
  expect(readProgram({ ...local, isInstalled: true })).toBe("quorate");
  expect(readProgram({ ...context, isInstalled: false })).toBe("quorate");
});

test("a token that expires offers no command with --discovery-srv", () => {
  expect(JSON.stringify(listStartMethods(newCluster(3), local))).not.toContain("--discovery-srv");
});
