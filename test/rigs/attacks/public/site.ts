/** A service with `--public` on its real ports, in a network namespace that leaves this machine's network alone. */
import { globSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import type { StorageUse } from "#discovery-api/messages/admin-api.ts";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { READY } from "#test/support/lab/etcd.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS, Machine, openHub } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import { readMemoryBytes } from "#test/support/lab/rig/measure.ts";
import {
  ATTACKER_RANGES,
  HOST,
  NETWORK_COUNT_VARIABLE,
  SERVICE_FILES_MAX,
  SERVICE_IPV6,
} from "./addresses.ts";
import { openMemoryGroup } from "./memory-group.ts";

const LOCAL_URL = "http://127.0.0.1:8087";
const ATTACKER_GATEWAY = { ipv4: "10.0.255.1", ipv6: "fd00::2" };

export interface SiteOptions {
  readonly store: "sqlite" | "etcd";
  /** In MiB. Undefined is the service's default. */
  readonly storageLimit: number | undefined;
  /** In MiB. 0 is no limit. */
  readonly memoryLimit: number;
  /** The size of V8's old generation, in MiB. 0 is Node's default. */
  readonly heapLimit: number;
  /** How many /24 networks the attacker has. */
  readonly networks: "1" | "50";
  readonly tokenMinutes: number;
  /** The program that runs the service. */
  readonly quorate: string;
}

export interface Site extends SiteOptions {
  /** The service's machine, and the bridge for the users' machines. */
  readonly hub: Place;
  readonly attackerMachine: Place;
  readonly service: Program;
  /** Undefined with SQLite. */
  readonly etcdStore: Program | undefined;
  /** Requests a path as the operator. @throws Error unless the status is 2xx. */
  get(path: string): Promise<string>;
  /** Returns the kernel's memory for the buffers of the HTTPS connections, which only cgroup v2 counts. */
  readSocketBytes(): Promise<number>;
  /** Runs `quorate` as the operator. */
  operate(...args: readonly string[]): Promise<string>;
  readStorage(): Promise<StorageUse>;
  /** Returns the sum of a metric's samples. */
  readMetric(name: string): Promise<number>;
  /** Describes the memory, the descriptors and the files that the service holds now. */
  describeResources(): string;
  /** Returns how much the service and its store have written to the disk. It is only valid while they run. */
  readWrittenBytes(): number;
  /** Whether the kernel has killed the service for exceeding `memoryLimit`. */
  wasKilled(): boolean;
}

export async function openSite(lab: Lab, etcd: EtcdBinaries, options: SiteOptions): Promise<Site> {
  const { ca, ...authority } = await makeAuthority(lab);
  const { cert, key } = await authority.issue("discovery", [`DNS:${HOST}`]);
  const trust = ["SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS", "CURL_CA_BUNDLE"].map((name) => `${name}=${ca}`);
  const hub = await openHub(lab, trust, [`${CLIENT_ADDRESS} ${HOST}`]);
  // The hosting guide sets this. It only applies to the hub's network namespace.
  await lab.ok("sysctl", ["net.ipv4.tcp_notsent_lowat=16384"], { place: hub });
  const withNiceness = (niceness: number): Place => ({
    wrap: (command, args) => hub.wrap("nice", [`-n${niceness}`, command, ...args]),
  });
  // A real service does not share its CPUs with its clients, so give it the highest priority here, and the attacker the
  // lowest.
  const place = withNiceness(-10);
  const machine = await plugInAttacker(lab, withNiceness(5));
  const attackerMachine: Place = {
    wrap: (command, args) =>
      machine.wrap("env", [`${NETWORK_COUNT_VARIABLE}=${options.networks}`, command, ...args]),
  };

  const flags = [
    `--public=${HOST}`,
    `--cert-file=${cert}`,
    `--key-file=${key}`,
    `--memory-limit=${options.memoryLimit}`,
    `--token-ttl=${options.tokenMinutes}m`,
    `--cluster-ttl=${options.tokenMinutes}m`,
  ];
  if (options.storageLimit !== undefined) flags.push(`--storage-limit=${options.storageLimit}`);
  let etcdStore: Program | undefined;
  if (options.store === "etcd") {
    const storeFlags = [`--data-dir=${join(lab.dir, "store")}`, "--auto-compaction-retention=1m"];
    etcdStore = lab.start("store", etcd.etcd, storeFlags, { place });
    await etcdStore.waitForOutput(READY);
    flags.push("--store=etcd", "--store-endpoints=http://127.0.0.1:2379");
  }
  const data = join(lab.dir, "service");
  const serve = [`--nofile=${SERVICE_FILES_MAX}`, options.quorate, "serve", `--data-dir=${data}`, ...flags];
  const group = options.memoryLimit === 0 ? undefined : openMemoryGroup(lab, options.memoryLimit);
  const [command, limited] = group?.wrap("prlimit", serve) ?? ["prlimit", serve];
  const env = options.heapLimit === 0 ? {} : { NODE_OPTIONS: `--max-old-space-size=${options.heapLimit}` };
  const service = lab.start("service", command, limited, { place, env });
  await service.waitForOutput(/ready to serve discovery requests/);

  const keyFile = join(data, "admin.key");
  const authorization = `Authorization: Bearer ${readFileSync(keyFile, "utf8").trim().split(" ").at(-1)}`;
  const get = (path: string): Promise<string> =>
    lab.ok("curl", ["-fsS", "--max-time", "30", "-H", authorization, LOCAL_URL + path], { place: hub });
  return {
    ...options,
    hub,
    attackerMachine,
    service,
    etcdStore,
    get,
    async readSocketBytes() {
      const sockets = await lab.ok("ss", ["--tcp", "--memory", "--numeric", "sport", "443"], { place: hub });
      return [...sockets.matchAll(/[(,][rw](\d+)/g)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
    },
    operate: (...args) =>
      lab.ok(QUORATE, [...args, `--server=${LOCAL_URL}`, `--access-key-file=${keyFile}`], { place: hub }),
    readStorage: async () => JSON.parse(await get("/admin/storage?limit=1000")) as StorageUse,
    describeResources() {
      const memory = formatBinarySize(readMemoryBytes(service, "VmRSS"));
      const descriptors = readdirSync(`/proc/${service.pid}/fd`).length;
      const files = globSync(["service/registry.db{,-wal}", "store/member/snap/db"], { cwd: lab.dir })
        .toSorted()
        .map((file) => `${basename(file)} ${formatBinarySize(statSync(join(lab.dir, file)).size)}`);
      return [`${memory} resident`, `${descriptors} descriptors`, ...files].join(", ");
    },
    readWrittenBytes: () => readWrittenBytes(service) + readWrittenBytes(etcdStore),
    wasKilled: () => (group?.countKills() ?? 0) > 0,
    async readMetric(name) {
      const counters = (await get("/metrics")).matchAll(new RegExp(`^${name}\\S* (\\d+)`, "gm"));
      return [...counters].reduce((sum, [, count]) => sum + Number(count), 0);
    },
  };
}

function readWrittenBytes(program: Program | undefined): number {
  if (program?.running !== true) return 0;
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${program.pid}/io`, "utf8"))?.[1]);
}

/** A local route lets the machine use every address of its ranges. */
async function plugInAttacker(lab: Lab, hub: Place): Promise<Machine> {
  const machine = new Machine(lab, "stranger", ATTACKER_GATEWAY.ipv4, hub);
  await machine.plugIn();
  await machine.configure(`ip address add ${ATTACKER_GATEWAY.ipv6}/64 dev eth0 nodad
ip route add local ${ATTACKER_RANGES.ipv4} dev lo
ip route add local ${ATTACKER_RANGES.ipv6} dev lo
echo 1 > /proc/sys/net/ipv6/ip_nonlocal_bind`);
  const routes = `ip address add ${SERVICE_IPV6}/64 dev hub nodad
ip route add ${ATTACKER_RANGES.ipv4} via ${ATTACKER_GATEWAY.ipv4}
ip route add ${ATTACKER_RANGES.ipv6} via ${ATTACKER_GATEWAY.ipv6}`;
  await lab.ok("sh", ["-ec", routes], { place: hub });
  return machine;
}
