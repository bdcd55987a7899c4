/** Runs a throw-away etcd cluster for a test. */
import { resolve } from "node:path";
import { BOOLEAN, checkOptions, FLAGS, integerRule, MILLISECONDS, PATH } from "./check-options.ts";
import { ClusterFolder } from "./folder.ts";
import { LocalCluster } from "./local-cluster.ts";
import { MEMBERS_MAX } from "./plan.ts";
import { createStoppable, type Stoppable } from "./stoppable.ts";

export interface ClusterOptions {
  /** The number of voting members, from 1 (the default) to 9. A cluster needs 3 to survive the loss of one. */
  readonly size?: number | undefined;
  /**
   * Whether to start a discovery service too, and bootstrap through its token. `extra` and `dns` always start one.
   * Without it, the members get `--initial-cluster`, and start in about half the time.
   */
  readonly discovery?: boolean | undefined;
  /** The number of extra members, from 0 (the default) to 9. They find the cluster full and become proxies. */
  readonly extra?: number | undefined;
  /** Whether the members find each other through DNS SRV records instead of the discovery URL. */
  readonly dns?: boolean | undefined;
  /** A real etcd to run instead of `quorate node`: a path, or a name on the PATH. With a service, etcd 3.7 needs `dns`. */
  readonly etcd?: string | undefined;
  /**
   * Additional etcd flags for every member, such as `["--quota-backend-bytes=1048576"]`. `ETCD_` variables are ignored.
   */
  readonly flags?: readonly string[] | undefined;
  /**
   * A directory for data and logs, which is kept. It must be absent, empty or from an earlier cluster, which then resumes
   * with its keys and ports. By default, the data is temporary.
   */
  readonly dataDir?: string | undefined;
  /** The limit for each wait, such as for the members to serve or for an election, in milliseconds. The default is 120,000. */
  readonly timeoutMs?: number | undefined;
}

export interface ClusterMember {
  /** `infra1`, `infra2`, and so on. */
  readonly name: string;
  /** Such as `http://127.0.0.1:20416`. It stays the same when the member restarts. */
  readonly clientUrl: string;
  readonly isProxy: boolean;
}

/**
 * A running cluster. `kill`, `pause`, `resume` and `start` take a member's name, or `"leader"` for the result of
 * `leader()`, and resolve to the member's name.
 *
 * Their errors have a `code`: `no_such_member`, `wrong_state` (such as `start` for a running member), `not_running` after
 * `stop()`, `timeout`, or `cannot_form` if a member exits instead of serving.
 */
export interface Cluster extends Stoppable {
  /** The client URLs of the voting members, for `new Etcd3({ hosts })` or, joined with commas, for etcdctl. */
  readonly endpoints: string[];
  /** The discovery URL, such as `http://127.0.0.1:21830/TOKEN`. It is undefined without a discovery service. */
  readonly url: string | undefined;
  /** The voting members, followed by the proxies. */
  readonly members: readonly ClusterMember[];
  /** With the option `dns`: the domain of the SRV records, and the DNS server's address, such as `127.0.0.1:22104`. */
  readonly dns: { readonly domain: string; readonly server: string } | undefined;
  /**
   * Asks the members for the leader's name, and waits if an election is in progress. If too few members are running to
   * elect one, it fails at once with the code `no_leader`.
   */
  leader(): Promise<string>;
  /** Kills a member with SIGKILL, and resolves when it has exited. Its data and ports are kept for `start`. */
  kill(name: string): Promise<string>;
  /** Freezes a member with SIGSTOP, like a hung machine. Its connections stay open, but it does not respond. */
  pause(name: string): Promise<string>;
  /** Lets a paused member continue, and resolves like `start`. */
  resume(name: string): Promise<string>;
  /**
   * Restarts a killed member, and resolves when it has caught up and serves again. If the cluster still lacks a quorum,
   * it resolves once the port is open; the call that restores the quorum waits for all running members.
   */
  start(name: string): Promise<string>;
}

const RULES = {
  size: integerRule(1, MEMBERS_MAX),
  discovery: BOOLEAN,
  extra: integerRule(0, MEMBERS_MAX),
  dns: BOOLEAN,
  etcd: PATH,
  flags: FLAGS,
  dataDir: PATH,
  timeoutMs: MILLISECONDS,
};

/** Starts a cluster with a discovery service, so it has a `url`. Everything else is as in the general form. */
export function startCluster(
  options: ClusterOptions & ({ readonly discovery: true } | { readonly dns: true }),
): Promise<Cluster & { readonly url: string }>;
/**
 * Starts the members as child processes, on free ports of 127.0.0.1. It resolves when every member serves, and prints
 * nothing. Any number of clusters can start at once, from one process or from many.
 *
 * A failed start leaves no process and no temporary data. The error's `code` is `usage` for an invalid option,
 * `program_missing` for `etcd`, `timeout` after `timeoutMs`, and `folder`, `other_cluster` or `port_taken` for an unusable
 * `dataDir`. It is `cannot_form` if a member exits, as it does for an unknown flag; the message then quotes its error.
 *
 * @example
 * await using cluster = await startCluster({ size: 3 });
 * const client = new Etcd3({ hosts: cluster.endpoints });
 * await cluster.kill("leader");
 */
export function startCluster(options?: ClusterOptions): Promise<Cluster>;
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const given = checkOptions("startCluster", options, RULES);
  const { size = 1, extra = 0, dns = false, etcd = "", flags = [], dataDir, timeoutMs } = options;
  const folder = dataDir === undefined ? ClusterFolder.temporary() : new ClusterFolder(resolve(dataDir));
  const cluster = await LocalCluster.open({
    size,
    extra,
    dns,
    isStatic: options.discovery !== true && extra === 0 && !dns,
    etcd,
    port: 0,
    flags,
    folder,
    given,
    timeoutMs,
  });
  try {
    await cluster.form();
  } catch (error) {
    await cluster.supervisor.stop();
    throw error;
  }
  return {
    ...cluster.describe(),
    leader: () => cluster.findLeader(),
    kill: (name) => cluster.perform("kill", name),
    pause: (name) => cluster.perform("pause", name),
    resume: (name) => cluster.perform("resume", name),
    start: (name) => cluster.perform("start", name),
    ...createStoppable(() => cluster.supervisor.stop()),
  };
}
