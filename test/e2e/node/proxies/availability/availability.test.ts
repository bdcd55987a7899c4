/**
 * A proxy stays up, and stays with its cluster. Clients write through every kind of proxy while things happen to real etcd
 * members. Run it with `--silent=false` to see each proxy's longest gap between writes. `TEST_COMPARE_PROXIES=true` also
 * measures the proxies of the previous release and of etcd 3.5, and `TEST_DNS_OUTAGE_SECONDS` sets how long the name server
 * is silent.
 */
import { rmSync } from "node:fs";
import { describe, type TestContext, test } from "vitest";
import { must } from "#lib/assert.ts";
import {
  etcd35,
  etcd37,
  etcdutl,
  findProgram,
  QUORATE,
  requireBoth,
  requireFound,
} from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { ADMIN_PATH, CLIENT_ADDRESS, probeMachines } from "#test/support/lab/machine.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";
import { DOMAIN, formatList, type Host, Network } from "./network.ts";
import { Proxies, type Proxy } from "./proxies.ts";

/** A proxy asks its members every five seconds, and waits three for an answer. */
const REFRESH_MS = 5000;
/** After two refreshes, a proxy has done whatever it does about a situation. */
const SETTLE_MS = 2 * REFRESH_MS + 3000;
const FAILOVER = { gapMs: 15_000 };
/** Nothing should delay these writes. The limit allows for a busy machine. */
const UNDISTURBED = { gapMs: 8000 };
const DNS_OUTAGE_MS = 1000 * Number(process.env["TEST_DNS_OUTAGE_SECONDS"] ?? 30);
const ADVICE =
  /delete (\S+), and start it again (?:as `quorate (node .*?) --initial-cluster=NAME=|once the SRV)/;

const tools = requireBoth(etcdutl, requireBoth(probeMachines(UNSHARE), findProgram("dnsmasq")));
const VARIANTS = selectRows<readonly [string, "http" | "https", typeof etcd35]>(
  [["3.5", "https", etcd35]],
  [
    ["3.5", "http", etcd35],
    ["3.7", "https", etcd37],
  ],
);

const formatDrop = (match: string): string =>
  `table ip cut { chain input { type filter hook input priority 0; ${match} drop; }; }`;

/** Returns a proxy's log entries with this message. */
function findLogged({ program }: Proxy, message: string, mark = 0): { endpoint: string }[] {
  const lines = program?.output.slice(mark).split("\n") ?? [];
  return lines.filter((line) => line.includes(`"${message}"`)).map((line) => JSON.parse(line));
}

/** Starts real etcdctl with a lease of 60 seconds, a lock and a watch through a proxy. */
async function startHolders(network: Network, { name, url }: Proxy, context: TestContext) {
  const { expect } = context;
  const { lab, hub, setup, members } = network;
  const start = (...args: string[]) =>
    lab.start(
      `${args[0]} ${name}`,
      setup.etcd.etcdctl,
      [`--endpoints=${url}`, ...network.etcdctlFlags, ...args],
      {
        place: hub,
      },
    );
  const prefix = `${name}/grpc/kept/`;
  const [, id = ""] = await start("lease", "grant", "60").waitForOutput(/lease (\w+) granted/);
  const lease = start("lease", "keep-alive", id);
  const lock = start("lock", "--ttl=60", `lock-${name}`);
  const startWatch = (revision: number) =>
    start("watch", `--rev=${revision}`, "-w=fields", "--prefix", prefix);
  let watch = startWatch(1);
  let earlier = "";
  // This watches the key `news/1` as a library does by default, without asking for a leader.
  const listener = start("elect", "--listen", "news");
  const [lockKey] = await lock.waitForOutput(/^lock-\S+/m);
  await Promise.all([lease.waitForOutput(/keepalived/), watch.waitForOutput(/PUT/)]);
  const startMs = Date.now();
  return {
    /** A fault lasts until this resolves, because a lease of 60 seconds would outlast a short one without a renewal. */
    awaitRenewal: () => lease.waitForOutput(/keepalived/, lease.mark()),
    awaitNews: (text: string) => listener.waitForOutput(new RegExp(text)),
    /**
     * `etcdctl watch` asks its member to cancel the watch after three seconds without a leader, which is usually before the
     * proxy leaves. Such a client has to watch again from its last revision, as it would without a proxy.
     */
    resumeWatchWithoutLeader(): void {
      if (!watch.output.includes("watch was canceled (etcdserver: no leader)")) return;
      console.info(`the member of ${name} has canceled its watch, because it had no leader`);
      earlier += watch.output;
      watch = startWatch(Number(earlier.match(/(?<="ModRevision" : )\d+/g)?.at(-1)) + 1);
    },
    async expectAlive(): Promise<void> {
      await pause(Math.max(0, startMs + 65_000 - Date.now()));
      const keys = await network.listWritten(must(members[0], () => "no member"));
      const written = keys.filter((key) => key.startsWith(prefix));
      const listEvents = () => (earlier + watch.output).match(/(?<=^"Key" : ")[^"]+/gm) ?? [];
      await context.expect.poll(() => listEvents().slice(0, written.length).toSorted()).toEqual(written);
      expect(keys).toContain(lockKey);
      const request = { ID: BigInt(`0x${id}`).toString() };
      expect(await network.call(members[0], "lease/timetolive", request)).toMatchObject({ grantedTTL: "60" });
      expect([lease.running, lock.running, watch.running]).toEqual([true, true, true]);
    },
  };
}

/** Gives the proxies time to follow, and then does what each of the others advises. */
async function followAdvice(network: Network, proxies: Proxies, mayRefuse: RegExp): Promise<void> {
  await pause(SETTLE_MS);
  const follow = async (proxy: Proxy): Promise<void> => {
    const { advice } = await proxies.getConfig(proxy);
    if (advice === undefined) return;
    const [, file = "", command] = must(ADVICE.exec(advice) ?? undefined, () => `unknown advice: ${advice}`);
    console.info(`${proxy.name} refuses, and is restarted as it advises`);
    await proxies.stop([proxy]);
    rmSync(file);
    if (command !== undefined) proxy.command = [QUORATE, ...command.split(" "), formatList(network.members)];
    await proxies.start([proxy]);
  };
  await Promise.all(proxies.tested.filter(({ name }) => mayRefuse.test(name)).map(follow));
}

function restore(network: Network, proxies: Proxies, hosts: readonly Host[]): Promise<void> {
  const sinceMs = Date.now() - 1000;
  return network.restore(hosts, () => proxies.giveUpWrites(sinceMs, "all"));
}

/** The survivor drops the last entries if it has not yet saved that they are committed. */
async function forceNewCluster(network: Network, proxies: Proxies): Promise<void> {
  const sinceMs = Date.now() - 1000;
  await network.kill(network.members);
  proxies.giveUpWrites(sinceMs, "recent");
  await network.publish(network.members.slice(0, 1));
  await network.start(network.members, "--force-new-cluster");
}

describe.concurrent.for(VARIANTS)("with etcd %s over %s", { timeout: 900_000 + DNS_OUTAGE_MS }, (variant) => {
  const [, scheme, found] = variant;

  /** Founds a cluster, and prepares its proxies. */
  async function open(context: TestContext, size: number, disksWanted = 0) {
    const [lab, [etcd, [tool]]] = openLab(context, requireBoth(found, tools));
    // The hub only sees the disks that are mounted before it opens.
    const disks: LoopDisk[] = [];
    while (disks.length < disksWanted) disks.push(await LoopDisk.open(lab, `disk${disks.length}`, "400m"));
    const network = await Network.open(lab, { etcd, etcdutl: tool, scheme });
    const folders = disks.map(({ dir }) => dir);
    await network.found(await network.provision(size, folders));
    return { network, disks, proxies: new Proxies(network, context.expect) };
  }

  test("a proxy leaves a member that hangs or is cut off, but not for an election or a silent name server", async (context) => {
    const { expect } = context;
    requireFound(context, loopDisks);
    const { network, disks, proxies } = await open(context, 3, 3);
    const { members } = network;
    await proxies.check("start", {}, () => proxies.start());
    const holders = await Promise.all(proxies.tested.map((proxy) => startHolders(network, proxy, context)));
    const awaitRenewals = () => Promise.all(holders.map((holder) => holder.awaitRenewal()));
    const findMember = async (proxy: Proxy): Promise<Host | undefined> => {
      const { endpoints = [] } = await proxies.getConfig(proxy);
      return members.find(({ clientUrl }) => clientUrl === endpoints[0]);
    };
    const listOthers = (host: Host): Host[] => members.filter((each) => each !== host);
    /** A proxy also changes to its preferred member once the last client of the present one has gone, which harms nobody. */
    const expectToStay = async (
      proxy: Proxy,
      host: Host | undefined,
      mark: number | undefined,
      row: string,
    ) => {
      const title = `${row}: ${proxy.name} stays`;
      const left = findLogged(proxy, "proxy left a member", mark);
      const entry = expect.objectContaining({ endpoint: host?.clientUrl });
      context.expect.soft(left, title).not.toContainEqual(entry);
      const now = await findMember(proxy);
      const preferred = findLogged(proxy, "proxy sends new connections to its preferred member");
      const allowed = [host?.clientUrl, ...preferred.map(({ endpoint }) => endpoint)];
      context.expect.soft(allowed, title).toContain(now?.clientUrl);
    };

    const faults = {
      "hangs on its disk": {
        begin: async (host: Host) => disks[members.indexOf(host)]?.freeze(),
        end: async (host: Host) => disks[members.indexOf(host)]?.thaw(),
      },
      "is cut off": {
        begin: (host: Host) =>
          Promise.all(members.map((each) => each.dropFrom(each === host ? listOthers(host) : [host]))),
        end: async () => {
          for (const holder of holders) holder.resumeWatchWithoutLeader();
          await Promise.all(members.map((each) => each.acceptAll()));
        },
      },
    };
    let victim = must(members[0], () => "no member");
    for (const [fault, { begin, end }] of Object.entries(faults)) {
      // Each proxy picks its own member, so the fault repeats until it has hit every proxy, a leader and a follower.
      const spared = new Set(proxies.all);
      for (let round = 0; round < 2 || spared.size > 0; round++) {
        const used = await Promise.all(proxies.all.map(findMember));
        const wanted = used.filter((_, at) => spared.size === 0 || spared.has(proxies.all[at] as Proxy));
        const count = (host: Host): number => wanted.filter((each) => each === host).length;
        const host = members.reduce((a, b) => (count(b) > count(a) ? b : a));
        if (count(host) === 0) throw new Error("a proxy uses no member");
        const hit = proxies.all.filter((_, at) => used[at] === host);
        const marks = proxies.tested.map(({ program }) => program?.mark());
        await network.moveLeader(round === 0 ? host : must(listOthers(host)[0], () => "no other member"));
        const row = `the ${round === 0 ? "leader" : "follower"} of ${hit.map(({ name }) => name).join("+")} ${fault}`;
        await proxies.check(row, FAILOVER, async () => {
          await begin(host);
          await awaitRenewals();
        });
        const news = `${fault} ${round}`;
        await network.call(listOthers(host)[0], "kv/put", { key: btoa("news/1"), value: btoa(news) });
        await Promise.all(holders.map((holder) => holder.awaitNews(news)));
        await end(host);
        await network.waitUntilHealthy();
        for (const [at, proxy] of proxies.tested.entries()) {
          const entry = { endpoint: host.clientUrl, reason: expect.stringMatching(/./) };
          const left = findLogged(proxy, "proxy left a member", marks[at]);
          if (hit.includes(proxy)) context.expect.soft(left, row).toMatchObject([entry]);
          else await expectToStay(proxy, used[at], marks[at], row);
        }
        for (const proxy of hit) spared.delete(proxy);
        victim = host;
      }
    }

    const used = await Promise.all(proxies.tested.map(findMember));
    const marks = proxies.tested.map(({ program }) => program?.mark());
    expect(
      used.map((host) => host?.name),
      "no proxy uses the last victim",
    ).not.toContain(victim.name);
    const inHub = (command: string, ...args: string[]) =>
      network.lab.ok(command, args, { place: network.hub, env: { PATH: ADMIN_PATH } });
    await proxies.check("the name server is silent", UNDISTURBED, async () => {
      // The members keep their DNS, because a follower looks up its leader for each lease renewal that it passes on.
      await inHub("nft", formatDrop("iif lo th dport 53"));
      await Promise.all([awaitRenewals(), pause(DNS_OUTAGE_MS)]);
    });
    await inHub("nft", "delete table ip cut");
    await Promise.all(holders.map((holder) => holder.expectAlive()));

    await network.moveLeader(victim);
    await proxies.check("a leader that no proxy uses is killed", FAILOVER, async () => {
      await network.kill([victim]);
      await pause(SETTLE_MS);
    });
    for (const [at, proxy] of proxies.tested.entries())
      await expectToStay(proxy, used[at], marks[at], "a silent name server, and an election");
  });

  test("a proxy waits for its founders, and follows replacements and restores", async (context) => {
    const { expect } = context;
    const { network, proxies } = await open(context, 3);
    const founders = network.members;
    const third = must(founders[2], () => "no third founder");
    await network.kill(founders);
    const { dataDir } = third;
    third.dataDir += "-stray";
    const strays = [third, ...(await network.provision(1))];
    await network.foundStray(strays, "another");
    await proxies.check("at the first start, only another cluster answers", {}, async () => {
      await proxies.start();
      await pause(SETTLE_MS);
      await network.start(founders.slice(0, 2));
      network.members = founders.slice(0, 2);
    });
    await proxies.expectUntouched(third);
    await network.kill(strays);
    third.dataDir = dataDir;
    await network.start([third]);
    network.members = founders;

    const replaceOldest = async (): Promise<void> => {
      await network.add();
      await network.remove(network.members[0]);
    };
    const wasOff = proxies.add("was-off-srv", [QUORATE, "node", `--discovery-srv=${DOMAIN}`, "--proxy=on"]);
    await proxies.start([wasOff]);
    await proxies.awaitWrites();
    await proxies.stop([wasOff]);
    const running = { ...FAILOVER, clients: /^(?!was-off)/ };
    await proxies.check("two founders are replaced", running, () => replaceOldest().then(replaceOldest));
    if (network.token !== undefined) {
      const late = proxies.add("late-token", [QUORATE, "node", `--discovery=${network.token}`]);
      await proxies.check("a new proxy starts from the token", { clients: /^late/ }, () =>
        proxies.start([late]),
      );
    }
    await proxies.check("the last founder is replaced", running, replaceOldest);
    await proxies.check("all were replaced while an SRV proxy was off", {}, () => proxies.start([wasOff]));
    // A proxy that has missed the last replacement would lose all three members that it knows.
    const current = network.members.map(({ clientUrl }) => clientUrl).toSorted();
    const listKnown = async (proxy: Proxy) => (await proxies.getConfig(proxy)).endpoints?.toSorted();
    for (const proxy of proxies.tested) await context.expect.poll(() => listKnown(proxy)).toEqual(current);
    await proxies.check("two of three are replaced while the proxies are off", {}, async () => {
      await proxies.stop();
      await replaceOldest().then(replaceOldest);
      await proxies.start();
    });

    await proxies.check("a restore on the same addresses", {}, () =>
      restore(network, proxies, network.members),
    );
    for (const { name, program } of proxies.tested)
      expect(program?.output.includes("proxy moved to another cluster"), name).toBe(true);
    await proxies.check("a restore with new names", {}, async () => {
      await restore(network, proxies, await network.provision(3));
      await followAdvice(network, proxies, /token|static/);
    });
  });

  test("a proxy follows a cluster that has grown from one, but not its reinstalled founder", async (context) => {
    const { expect } = context;
    const { network, proxies } = await open(context, 1);
    const founder = must(network.members[0], () => "no founder");
    const grow = async (): Promise<void> => {
      await network.add();
      await network.add();
      await pause(REFRESH_MS + 1000);
    };
    await proxies.start();
    await proxies.check("one grows to three", {}, grow);
    await proxies.check("three shrink to one step by step", FAILOVER, async () => {
      await network.remove(network.members[2]);
      await pause(REFRESH_MS + 1000);
      await network.remove(network.members[1]);
      await pause(REFRESH_MS + 1000);
    });
    await grow();
    await proxies.check("--force-new-cluster at the only founder", {}, async () => {
      await forceNewCluster(network, proxies);
      await followAdvice(network, proxies, /./);
    });
    await grow();

    const { cluster_id } = (await network.getStatus(founder)).header;
    const others = network.members.slice(1);
    await proxies.check("the founder is reinstalled, and adds a learner", FAILOVER, async () => {
      await network.kill([founder]);
      network.members = others;
      await founder.dropFrom(others);
      await network.foundStray([founder], network.token ?? "etcd-cluster");
      await network.addTo([founder], true);
      await pause(SETTLE_MS);
    });
    expect((await network.getStatus(founder)).header).toMatchObject({ cluster_id });
    await proxies.check("only that founder answers, also after a restart", {}, async () => {
      await Promise.all(others.map((host) => host.dropFrom([{ address: CLIENT_ADDRESS }])));
      await pause(SETTLE_MS);
      await proxies.start();
      await pause(SETTLE_MS);
      await Promise.all(others.map((host) => host.acceptAll()));
    });
    await proxies.expectUntouched(founder);
    await network.kill([founder]);

    await proxies.check("a restore as a cluster of one", {}, async () => {
      await restore(network, proxies, others.slice(0, 1));
      await followAdvice(network, proxies, /./);
    });
  });

  test("a proxy that cannot ask its peers keeps its connections, and opens no new ones", async (context) => {
    const { expect } = context;
    const { network, proxies } = await open(context, 3);
    await proxies.check("start", {}, () => proxies.start());
    const checkWithoutPeers = async (row: string, begin: () => Promise<unknown>, end: typeof begin) => {
      let sinceMs = 0;
      // The HTTP clients share the proxy's connections, so a request that finds them all busy waits for a check that fails.
      await proxies.check(row, { ...FAILOVER, clients: /kept/ }, async () => {
        await begin();
        sinceMs = Date.now() + 2000;
        await pause(SETTLE_MS + REFRESH_MS);
      });
      // A new HTTP/1.1 client may get one of the proxy's idle connections, but a gRPC client needs its own.
      const opened = (await proxies.listWriting(sinceMs)).filter((client) => client.endsWith("grpc/new"));
      expect(opened, row).toEqual([]);
      await proxies.check("that ends", FAILOVER, end);
    };
    const close = `nft '${formatDrop(`ip saddr ${CLIENT_ADDRESS} tcp dport 2380`)}'`;
    await checkWithoutPeers(
      "all peer ports close",
      () => Promise.all(network.members.map((host) => host.configure(close))),
      () => Promise.all(network.members.map((host) => host.acceptAll())),
    );
    if (scheme === "https")
      await checkWithoutPeers(
        "the peer certificate expires",
        () => network.issuePeerCertificate(0),
        () => network.issuePeerCertificate(2),
      );
    await proxies.check("--force-new-cluster at one of three founders", {}, () =>
      forceNewCluster(network, proxies),
    );
  });
});
