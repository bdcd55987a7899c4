/** Where real members serve their clients, what the token publishes for them, and whether doctor agrees. */
import { expect, test, vi } from "vitest";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { CLIENT_PORT, FOUNDERS, Site, selectAll, type Token, toHost, toRecords } from "./site.ts";

const SECURE = "_etcd-client-ssl";
const PASSES = [[], []];
const UNSERVED = [["client_srv_unserved"], ["client_srv_unserved"]];

/** Ends TLS at port 443, and passes the rest to a plain member on its machine. */
const TLS_PROXY = `const [cert, key] = process.argv.slice(1).map((file) => fs.readFileSync(file));
tls.createServer({ cert, key, ALPNProtocols: ["http/1.1", "h2"] }, (client) =>
  stream.pipeline(client, net.connect(${CLIENT_PORT}, "127.0.0.1"), client, () => {}),
).listen(443, () => console.log("listening"));`;

// The stories spend most of their time waiting for the next look.
vi.setConfig({ maxConcurrency: 4 });

const toUrlFlags = (listened: string, advertised = listened): string[] => [
  `--listen-client-urls=${listened}`,
  `--advertise-client-urls=${advertised}`,
];

/** Founds a cluster of one from a token, and waits until the service has seen it. */
async function foundSingle(
  site: Site,
  machine: number,
  token: Token,
  flags: readonly string[],
): Promise<Token> {
  await site.startAll([machine], () => ({ flags: [...site.getDiscoveryFlags(token), ...flags] }));
  await site.waitForCondition(token, `m${machine}: member, answers`);
  return token;
}

/** Issues a certificate for a token's names and some hosts. */
async function issue(site: Site, { domain }: Token, ...names: readonly string[]) {
  const authority = await makeAuthority(site.lab);
  const { cert, key } = await authority.issue("member", [`DNS:${domain}`, `DNS:*.${domain}`, ...names]);
  const trust = [`--cacert=${authority.ca}`, "--insecure-discovery=true"];
  return { ca: authority.ca, cert, key, trust, flags: [`--cert-file=${cert}`, `--key-file=${key}`] };
}

test.concurrent.for(selectAll("etcd 3.5"))(
  "doctor fails if %s serves clients on another network, and its advice makes the records work",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.createToken();
    const toClientHost = (machine: number): string => `10.0.2.${machine}`;
    for (const machine of FOUNDERS)
      await (await site.getMachine(machine)).configure(`ip address add ${toClientHost(machine)}/16 dev eth0`);
    await site.startAll(FOUNDERS, (machine) => ({
      flags: [...site.getDiscoveryFlags(token), ...toUrlFlags(`http://${toClientHost(machine)}:2379`)],
    }));
    await site.waitForWarning(token, /"m\d", "m\d", "m\d" are not on their peer hosts/);
    expect(await site.readRecords(token)).toEqual(toRecords(FOUNDERS, 2379));
    expect(await site.listErrors(token)).toEqual(UNSERVED);

    const { output } = await site.quorate("doctor", "--timeout=30s", token.domain);
    const [, advised = ""] = /`quorate token set URL (.*?)`/.exec(output) ?? [];
    expect(await site.quorate("token", "set", token.url, ...advised.split(" "))).toMatchObject({ code: 0 });
    await site.waitForRecords(
      token,
      FOUNDERS.map((machine) => `${toClientHost(machine)}:2379`),
    );
    expect(await site.waitUntilChecked(token)).toMatchObject({ warnings: [] });
    expect(await site.listErrors(token)).toEqual(PASSES);
    await site.etcdctl(`--discovery-srv=${token.domain}`, "put", "a", "1");
    await site.etcdctl(`--endpoints=client.${token.domain}:2379`, "put", "a", "2");
  },
);

test.concurrent.for(selectAll("etcd 3.4"))(
  "the records have the port and scheme that %s advertises under a name, and doctor fails for others or for localhost",
  async ([, etcd], context) => {
    const hosts = [1, 2].map((machine) => `${toHost(machine)} m${machine}.corp.test`);
    const site = await Site.open(context, etcd, { hosts });
    const create = () => site.createToken("size=1");
    const [named, secure, local] = [await create(), await create(), await create()];
    const tls = await issue(site, secure, `IP:${toHost(2)}`, "DNS:m2.corp.test");
    await Promise.all([
      foundSingle(site, 1, named, [`--advertise-client-urls=http://m1.corp.test:${CLIENT_PORT}`]),
      foundSingle(site, 2, secure, [
        ...toUrlFlags(`https://${toHost(2)}:2379`, "https://m2.corp.test:2379"),
        ...tls.flags,
      ]),
      foundSingle(site, 3, local, toUrlFlags("http://127.0.0.1:2379", "http://localhost:2379")),
    ]);
    expect(await site.readRecords(named)).toEqual(toRecords([1]));
    await site.etcdctl(`--discovery-srv=${named.domain}`, "put", "a", "1");
    expect([await site.readRecords(secure), await site.readRecords(secure, SECURE)]).toEqual([
      [],
      toRecords([2], 2379),
    ]);
    await site.etcdctl(`--discovery-srv=${secure.domain}`, ...tls.trust, "put", "a", "1");

    expect(await site.readRecords(local)).toEqual(toRecords([3], 2379));
    for (const errors of await site.listErrors(local)) expect(errors).toContain("client_srv_unserved");
    const differs = [["client_srv_differs"], ["client_srv_differs"]];
    await site.quorate("token", "set", named.url, "--client-port=4002");
    expect(await site.listErrors(named)).toEqual(differs);
    await site.quorate("token", "set", secure.url, "--client-scheme=http");
    expect(await site.listErrors(secure, ...tls.trust)).toEqual(differs);
  },
);

test.concurrent.for(selectAll("quorate node"))(
  "the records stay and doctor passes if %s runs behind NAT or a TLS proxy, or wants a client certificate",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const translated = await site.createToken("size=1");
    const proxied = await site.createToken("size=1&client-scheme=https&client-port=443");
    const locked = await site.createToken("size=1&client-host=advertised");
    const tls = await issue(site, proxied, `IP:${toHost(2)}`, "IP:10.0.2.3");
    // As in Docker, only the member's own machine has a route to the address that it advertises.
    await (await site.getMachine(1)).configure(`ip address add 172.17.0.2/32 dev lo
nft 'table ip nat { chain in { type nat hook prerouting priority -100; tcp dport 2379 dnat to 172.17.0.2; }; }'`);
    const proxyArgs = ["--eval", TLS_PROXY, tls.cert, tls.key];
    const proxy = site.lab.start("proxy", process.execPath, proxyArgs, { place: await site.getMachine(2) });
    await proxy.waitForOutput(/listening/);
    await (await site.getMachine(3)).configure("ip address add 10.0.2.3/16 dev eth0");
    const mutual = [...tls.flags, "--client-cert-auth", `--trusted-ca-file=${tls.ca}`];
    await Promise.all([
      foundSingle(site, 1, translated, toUrlFlags("http://172.17.0.2:2379")),
      foundSingle(site, 2, proxied, toUrlFlags(`http://127.0.0.1:${CLIENT_PORT}`)),
      foundSingle(site, 3, locked, [...toUrlFlags("https://10.0.2.3:2379"), ...mutual]),
    ]);

    expect(await site.readRecords(translated)).toEqual(toRecords([1], 2379));
    await site.etcdctl(`--discovery-srv=${translated.domain}`, "put", "a", "1");
    expect(await site.readRecords(proxied, SECURE)).toEqual(toRecords([2], 443));
    await site.etcdctl(`--discovery-srv=${proxied.domain}`, ...tls.trust, "put", "a", "1");
    expect(await site.readRecords(locked, SECURE)).toEqual(["10.0.2.3:2379"]);
    for (const token of [translated, proxied, locked]) expect(await site.listErrors(token)).toEqual(PASSES);
    expect(await site.listErrors(proxied, ...tls.trust)).toEqual(PASSES);
  },
);

test.concurrent.for(selectAll("etcd 3.5"))(
  "plain clients keep their records until the last member of %s has moved to TLS",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.found();
    const { domain } = token;
    const tls = await issue(site, token, ...FOUNDERS.map((machine) => `IP:${toHost(machine)}`));
    const move = async (machine: number): Promise<void> => {
      await site.kill(machine);
      const flags = [...toUrlFlags(`https://${toHost(machine)}:${CLIENT_PORT}`), ...tls.flags];
      await site.startAll([machine], () => ({ flags }));
    };

    for (const machine of [1, 2]) {
      await move(machine);
      const plain = FOUNDERS.slice(machine);
      await site.waitForRecords(token, toRecords(plain));
      expect(await site.readRecords(token, SECURE)).toEqual([]);
      expect(await site.dig([`client.${domain}`, "A"])).toEqual(plain.map(toHost));
      await site.waitUntilHealthy(...plain);
      await site.etcdctl(`--discovery-srv=${domain}`, "put", "a", "1");
      await site.etcdctl(`--endpoints=client.${domain}:${CLIENT_PORT}`, "put", "a", "2");
      expect(await site.listErrors(token, ...(machine === 1 ? [] : tls.trust))).toEqual(PASSES);
    }

    await move(3);
    await site.waitForRecords(token, toRecords(FOUNDERS), SECURE);
    expect(await site.readRecords(token)).toEqual([]);
    await site.etcdctl(`--discovery-srv=${domain}`, ...tls.trust, "put", "a", "3");
  },
);
