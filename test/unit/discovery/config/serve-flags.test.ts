/** The flags of `quorate serve`: defaults, spellings and usage errors. */
import { expect, test } from "vitest";
import { planMemory } from "#discovery/config/memory-plan.ts";
import { readServeOptions, SERVE_FLAGS, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { describeFlags } from "#lib/flags/flags.ts";

function read(argv: readonly string[], environment: Record<string, string> = {}): Partial<ServeOptions> {
  return readServeOptions(argv, environment) ?? {};
}

test("without flags, every option has its default", () => {
  expect(read([])).toEqual({
    typed: new Set(),
    isLocal: true,
    listenHttp: [{ scheme: "http", host: "127.0.0.1", port: 8087 }],
    publicUrl: undefined,
    memory: planMemory(),
    redirectsHttp: false,
    privateMetrics: false,
    access: {
      adminKeyFile: "quorate-data/admin.key",
      generatesAdminKey: true,
      mayLackAdminKey: true,
      sharesRegistry: false,
      requireOwnerKey: false,
    },
    trustProxy: [],
    rateLimit: 1000,
    clientLimit: 5000,
    trustsClients: true,
    waitTimeoutMs: 50_000,
    tls: undefined,
    data: "./quorate-data",
    maxSize: 100,
    permanentTokensMax: 1000,
    tokenTtlMs: 7 * 24 * 3_600_000,
    gcIntervalMs: 300_000,
    allowCustomTokens: true,
    listenDns: [{ host: "127.0.0.1", port: 8053 }],
    skipsUnusableDns: false,
    dnsZones: ["discovery.internal"],
    dnsAllowedDomains: [],
    dnsCaa: ["any"],
    dnsClientPort: 2379,
    follow: { networks: ["private"], isLocalOnly: true },
    dnsRateLimit: 0,
    dnsNameServers: [],
    dnsNameServerAddresses: [],
    dnsSecondaries: [],
    hasDnsSecondaries: false,
    dnsAllowTransfer: [],
    logLevel: "info",
    logFormat: "auto",
  });
});

test.each<[string[], Partial<ServeOptions>]>([
  [["--listen-http", "http://[::1]:80"], { listenHttp: [{ scheme: "http", host: "::1", port: 80 }] }],
  [["--listen-http", "http://:8087/"], { listenHttp: [{ scheme: "http", host: "::", port: 8087 }] }],
  [
    ["--listen-http=http://a:1,http://b:2", "-listen-http", "HTTP://c:3"],
    {
      listenHttp: [
        { scheme: "http", host: "a", port: 1 },
        { scheme: "http", host: "b", port: 2 },
        { scheme: "http", host: "c", port: 3 },
      ],
    },
  ],
  [["--listen-dns="], { listenDns: [] }],
  [
    ["--listen-dns", "0.0.0.0:53,[::]:53"],
    {
      listenDns: [
        { host: "0.0.0.0", port: 53 },
        { host: "::", port: 53 },
      ],
    },
  ],
  [
    ["--listen-dns", "127.0.0.1:0,127.0.0.1:0,127.0.0.1:53,127.0.0.2:53"],
    {
      listenDns: [
        { host: "127.0.0.1", port: 0 },
        { host: "127.0.0.1", port: 0 },
        { host: "127.0.0.1", port: 53 },
        { host: "127.0.0.2", port: 53 },
      ],
    },
  ],
  [["--dns-zone", "A.Example.COM."], { dnsZones: ["a.example.com"] }],
  [["--dns-zone", "a.test,b.test,A.test."], { dnsZones: ["a.test", "b.test"] }],
  [["--public-url", "HTTPS://Disc.Example.com:443/"], { publicUrl: "https://disc.example.com" }],
  [["--public-url", "http://disc.example.com:8087//x//"], { publicUrl: "http://disc.example.com:8087/x" }],
  [
    ["--dns-secondary", "10.0.0.2,[2001:db8::2]:5353,2001:db8::3"],
    {
      dnsSecondaries: [
        { host: "10.0.0.2", port: 53 },
        { host: "2001:db8::2", port: 5353 },
        { host: "2001:db8::3", port: 53 },
      ],
    },
  ],
  [["--allow-custom-tokens=false", "--rate-limit", "0"], { allowCustomTokens: false, rateLimit: 0 }],
  [["--trust-proxy", "10.0.0.0/8,::1"], { trustProxy: ["10.0.0.0/8", "::1"] }],
  [
    ["--store", "sqlite", "--token-ttl", "36h", "--wait-timeout=20s"],
    { tokenTtlMs: 36 * 3_600_000, waitTimeoutMs: 20_000 },
  ],
  [
    [
      "--listen-http",
      "https://a:1",
      "--cert-file",
      "c",
      "--key-file",
      "k",
      "--client-cert-auth",
      "--trusted-ca-file",
      "t",
      "--client-crl-file=r",
    ],
    { tls: { certFile: "c", keyFile: "k", trustedCaFile: "t", crlFile: "r" } },
  ],
])("the flags %j are parsed", (argv, options) => {
  expect(read(argv)).toMatchObject(options);
});

test("a flag overrides its environment variable", () => {
  expect(read([], { QUORATE_MAX_SIZE: "9", QUORATE_DNS_ZONE: "x.test" })).toMatchObject({
    maxSize: 9,
    dnsZones: ["x.test"],
  });
  expect(read(["--max-size=7"], { QUORATE_MAX_SIZE: "9" }).maxSize).toBe(7);
});

test("an empty QUORATE_LISTEN_DNS switches DNS off, and other empty variables count as unset", () => {
  expect(read([], { QUORATE_LISTEN_DNS: "", QUORATE_LISTEN_HTTP: "", QUORATE_DNS_ZONE: "" })).toMatchObject({
    listenDns: [],
    listenHttp: [{ port: 8087 }],
    dnsZones: ["discovery.internal"],
  });
  expect(read(["--listen-dns=127.0.0.1:53"], { QUORATE_LISTEN_DNS: "" }).listenDns).toHaveLength(1);
});

test.each([
  [
    ["--listen-http", "127.0.0.1:8087"],
    'bad value "127.0.0.1:8087" for --listen-http: expected http://HOST:PORT',
  ],
  [["--listen-http", "http://127.0.0.1"], "expected HOST:PORT"],
  [["--listen-http", "http://127.0.0.1:70000"], "expected HOST:PORT"],
  [["--listen-http", "http://[::g]:1"], "expected an IPv6 address in the brackets"],
  [["--listen-http", "http://a b:1"], "expected a host name or address"],
  [["--listen-http", "http://a:1/path"], "expected HOST:PORT"],
  [["--listen-http="], "--listen-http needs at least one address"],
  [["--listen-http", "https://a:1"], "--listen-http https://a:1 needs --cert-file and --key-file"],
  [["--listen-http", "https://a:1", "--cert-file", "c"], "needs --cert-file and --key-file"],
  [["--cert-file", "c", "--key-file", "k"], "need an https:// address"],
  [["--client-cert-auth"], "--client-cert-auth and --trusted-ca-file must be set together"],
  [["--trusted-ca-file", "t"], "--client-cert-auth and --trusted-ca-file must be set together"],
  [["--client-cert-auth", "--trusted-ca-file", "t"], "--client-cert-auth needs an https:// address"],
  [["--public-url", "disc.example.com"], "expected a URL such as https://discovery.example.com"],
  [["--public-url", "https://u:p@disc.example.com"], "expected a URL"],
  [["--public-url", "https://disc.example.com/?x=1"], "expected a URL"],
  [["--trust-proxy", "10.0.0.0/99"], "expected an address or a network"],
  [["--trust-proxy", "10/8"], "expected an address or a network"],
  [["--dns-zone", "bad..zone"], "expected a domain name"],
  [["--dns-name-server", "192.0.2.53"], "expected a domain name"],
  [["--allow-custom-tokens", "false"], "write a boolean flag as --NAME=false"],
  [["--dns-zone="], "--dns-zone must not be empty"],
  [["--dns-name-server-address", "x"], "expected an IP address"],
  [["--dns-secondary", "ns2.example.com"], "expected ADDRESS or ADDRESS:PORT"],
  [["--store", "file"], 'bad value "file" for --store: expected sqlite or etcd'],
  [["--max-size", "0"], "expected a whole number from 1 to 1000"],
  [["--wait-timeout", "50"], "expected a duration such as 90s"],
  [["--log-level", "loud"], "expected debug or info or warn or error"],
  [["--data-dir="], "--data-dir must not be empty"],
  [
    ["--listen-http", "http://127.0.0.1:80", "--listen-http", "https://127.0.0.1:80"],
    "--listen-http lists 127.0.0.1:80 twice; remove one",
  ],
  [["--listen-http", "http://Host:80,http://host:80"], "--listen-http lists host:80 twice"],
  [["--listen-dns", "[::1]:53,[0:0::1]:53"], "--listen-dns lists [::1]:53 twice; remove one"],
  [["extra"], 'unexpected argument "extra"'],
  [["--listn-http", "x"], "unknown flag --listn-http; did you mean --listen-http?"],
])("the flags %j are rejected with a usage error", (argv, message) => {
  const parse = (): unknown => read(argv);
  expect(parse).toThrow(UsageError);
  expect(parse).toThrow(message);
});

test("--help lists the flags by group, and skips validation", () => {
  expect(readServeOptions(["--max-size", "x", "--help"], {})).toBeUndefined();
  const text = describeFlags(SERVE_FLAGS);
  for (const heading of ["HTTP:", "TLS:", "Registry:", "DNS:", "Logging:"]) expect(text).toContain(heading);
  expect(text).toMatch(/\(default 168h;\s+QUORATE_TOKEN_TTL\)/);
});

test("only a public service shares out its storage, but both kinds limit permanent tokens", () => {
  expect(read([])).toMatchObject({ trustsClients: true, permanentTokensMax: 1000 });
  expect(read(["--public=d.example.com"])).toMatchObject({ trustsClients: false, permanentTokensMax: 50 });
});

test("--cluster-ttl replaces the default of --public", () => {
  const isPublic = "--public=d.example.com";
  expect(readServeOptions([isPublic, "--cluster-ttl=1h"], {})?.clusterTtlMs).toBe(3_600_000);
  expect(readServeOptions([isPublic], { QUORATE_CLUSTER_TTL: "1h" })?.clusterTtlMs).toBe(3_600_000);
});

test("--rate-limit=0 lifts the limits per network, and --storage-limit still applies", () => {
  const flags = ["--public=d.example.com", "--rate-limit=0", "--storage-limit=2"];
  expect(readServeOptions(flags, {})).toMatchObject({
    trustsClients: true,
    permanentTokensMax: undefined,
    storageBytesMax: 2 * 1024 * 1024,
  });
  const etcd = ["--store=etcd", "--store-endpoints=http://a:2379"];
  expect(readServeOptions(etcd, {})?.storageBytesMax).toBeUndefined();
});

test.for([
  ["--listen-dns=10.0.1.10:53", ["10.0.1.10"]],
  ["--listen-dns=127.0.0.1:53,[fd00::1]:53,[fd00::1]:8053", ["fd00::1"]],
  ["--listen-dns=10.0.1.10:53 --dns-name-server-address=192.0.2.53", ["192.0.2.53"]],
  ["--listen-dns=10.0.1.10:53 --dns-name-server-address=", []],
  ["--listen-dns=0.0.0.0:53", []],
  ["--listen-dns=:53", []],
  ["--listen-dns=[fe80::1%eth0]:53", []],
  ["--listen-dns=10.0.1.10:53,10.0.2.10:53", []],
  ["--listen-dns=10.0.1.10:53 --public=discovery.example.com", []],
  ["--listen-dns=10.0.1.10:53 --store=etcd --store-endpoints=http://10.0.1.11:2379", []],
] as const)("with %s, the name server's addresses are %j", ([flags, addresses]) => {
  expect(read(flags.split(" ")).dnsNameServerAddresses).toEqual(addresses);
});
