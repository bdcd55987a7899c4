/**
 * A cluster of plain members: etcd 3.4 or newer, and quorate nodes. It is controlled through the v3 API. Only `put`,
 * `fill` and `waitForSameTree` need the v2 API.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { getFreePort } from "../ports.ts";
import type { EtcdBinaries } from "./binaries.ts";
import { type Member, NOT_IN_SYNC_YET, READY, startMember, waitUntilReady } from "./etcd.ts";
import { eventually, observe, retryUntilAccepted } from "./eventually.ts";
import { callGateway, RESPONSE_TIMEOUT_MS } from "./gateway.ts";
import type { Lab, Place } from "./lab.ts";
import { PeerLinks } from "./peer-links.ts";
import type { Program } from "./program.ts";
import { FORM, sendRequest } from "./rig/http.ts";
import type { SmallDisk } from "./small-disk.ts";

const FILL_KEYS = 50;
/** Long timeouts keep a busy machine from causing elections. */
export const STEADY: readonly string[] = ["--election-timeout=3000", "--heartbeat-interval=300"];

export interface ClusterOptions {
  /** The flags for every start of every member. The default is `STEADY`. */
  readonly flags?: readonly string[] | ((kind: EtcdBinaries, member: Allocation) => readonly string[]);
  /** The bootstrap flags. The default is a static list. */
  readonly bootstrap?: readonly string[];
  /** The disk of the first founding member. */
  readonly disk?: SmallDisk;
  /** With https, the flags must provide the certificates. This class has none, so it can only start and restart members. */
  readonly scheme?: "http" | "https";
}

export interface ClusterMember extends Member {
  kind: EtcdBinaries;
  /** The most recently started process. */
  program: Program;
  /** The port behind the link that holds the advertised peer port. */
  readonly listenPeerPort: number;
  readonly scheme: "http" | "https";
  readonly place?: Place;
  /** The member ID in hexadecimal. Empty until it is known. */
  id: string;
}

/** A member that has not been started yet. */
type Allocation = Omit<ClusterMember, "program">;

const toHexId = (decimal = "0"): string => BigInt(decimal).toString(16);
const toDecimalId = (hex: string): string => BigInt(`0x${hex}`).toString();

export class Cluster {
  readonly links: PeerLinks;
  /** A check that `restart` runs once the member serves again. */
  afterRestart: (() => Promise<void>) | undefined;
  readonly #lab: Lab;
  readonly #options: ClusterOptions;
  #members: ClusterMember[] = [];
  #numbers = 0;

  private constructor(lab: Lab, options: ClusterOptions) {
    this.#lab = lab;
    this.#options = options;
    this.links = new PeerLinks(lab);
  }

  /** Founds a cluster with one member of each of these kinds, and waits until all serve. */
  static async found(
    lab: Lab,
    kinds: readonly EtcdBinaries[],
    options: ClusterOptions = {},
  ): Promise<Cluster> {
    const cluster = new Cluster(lab, options);
    const places = await Promise.all(
      kinds.map(async (kind, at) => cluster.#allocateMember(kind, at === 0 ? options.disk : undefined)),
    );
    const bootstrap = options.bootstrap ?? ["--initial-cluster", formatInitialCluster(places)];
    cluster.#members = await Promise.all(
      places.map(async (allocation) => cluster.#start(allocation, bootstrap)),
    );
    await waitUntilReady(cluster.#members);
    if (options.scheme !== "https") for (const member of cluster.#members) await cluster.#learnId(member);
    return cluster;
  }

  get members(): readonly ClusterMember[] {
    return this.#members;
  }

  get running(): readonly ClusterMember[] {
    return this.#members.filter(({ program }) => program.running);
  }

  /** The value of `--initial-cluster` that lists the current members. */
  get initialCluster(): string {
    return formatInitialCluster(this.#members);
  }

  at(index: number): ClusterMember {
    const member = this.#members.at(index);
    assert(member !== undefined, `there is no member ${index}`);
    return member;
  }

  filterByKind(kind: EtcdBinaries): readonly ClusterMember[] {
    return this.#members.filter((member) => member.kind === kind);
  }

  /** The leader that all running members agree on. */
  async leader(): Promise<ClusterMember> {
    return eventually("all members name one leader", async () => {
      const named = await Promise.all(
        this.running.map(async (member) => {
          const { leader } = await callGateway<{ leader?: string }>(member, "maintenance/status");
          return toHexId(leader);
        }),
      );
      const [first] = observe(named);
      if (first === undefined || named.some((id) => id !== first)) return undefined;
      return this.#members.find(({ id, program }) => id === first && program.running);
    });
  }

  async makeLeader(member: ClusterMember): Promise<void> {
    const leader = await this.leader();
    if (leader === member) return;
    await callGateway(leader, "maintenance/transfer-leadership", { targetID: toDecimalId(member.id) });
    await eventually(
      `${member.name} leads`,
      async () => observe((await this.leader()).name) === member.name || undefined,
    );
  }

  /** Waits until every member has this cluster version, and this storage version if it reports one. */
  async waitForVersion(minor: string): Promise<void> {
    const pattern = `"etcdcluster":"${minor}.0"(,"storage":"${minor}.0")?}`;
    for (const { peerUrl } of this.#members) await waitForBody(`${peerUrl}/version`, pattern);
  }

  /** Kills a member, and starts it again on its data. */
  async restart(member: ClusterMember): Promise<void> {
    await member.program.stop("SIGKILL");
    const { program } = await this.#start(member, []);
    member.program = program;
    await member.program.waitForOutput(READY);
    await this.afterRestart?.();
  }

  /** Shuts a member down, and starts this program on its data, which is exported first if etcd takes over from quorate. */
  async restartAs(member: ClusterMember, kind: EtcdBinaries): Promise<void> {
    await member.program.stop();
    if (kind.command === undefined && !existsSync(join(member.dataDir, "member/snap/db")))
      await this.#lab.ok(member.kind.etcd, ["ctl", "snapshot", "export", "--data-dir", member.dataDir]);
    member.kind = kind;
    await this.restart(member);
  }

  /**
   * Removes a member, and returns its exit code once the others have a leader.
   * @param dismiss Sends the removal. The default asks another member, and needs `--strict-reconfig-check=false`.
   */
  async remove(
    member: ClusterMember,
    dismiss = (): Promise<unknown> => this.#dismiss(member),
  ): Promise<number | null> {
    await dismiss();
    this.#members = this.#members.filter((other) => other !== member);
    const { code } = await member.program.waitForExit();
    await this.leader();
    return code;
  }

  /**
   * Adds a member and starts it without data.
   * @param announce Sends the addition. The default adds a voter.
   */
  async add(
    kind: EtcdBinaries,
    announce = (peerUrl: string): Promise<unknown> => this.#changeMembers("add", { peerURLs: [peerUrl] }),
  ): Promise<ClusterMember> {
    const member = await this.#startNewcomer(kind, announce);
    this.#members = [...this.#members, member];
    return member;
  }

  /** Adds a learner, and promotes it once it has caught up. */
  async addAndPromote(kind: EtcdBinaries): Promise<void> {
    const member = await this.#startNewcomer(kind, (peerUrl) =>
      this.#changeMembers("add", { peerURLs: [peerUrl], isLearner: true }),
    );
    await retryUntilAccepted(NOT_IN_SYNC_YET, () =>
      this.#changeMembers("promote", { ID: toDecimalId(member.id) }),
    );
    this.#members = [...this.#members, member];
  }

  /** Writes through a member, once. After the loss of a member, wait for `leader` first. */
  async put(member: ClusterMember, key: string, value: string): Promise<void> {
    const options = { method: "PUT", headers: FORM, signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) };
    const form = new URLSearchParams({ value }).toString();
    const { status, body } = await sendRequest(`${member.clientUrl}/v2/keys${key}`, options, form);
    if (status !== 200 && status !== 201) throw new Error(`answered with ${status}: ${body}`);
  }

  /** Writes many values through these members. Each key has one writer, so the key ends with its highest number. */
  async fill(members: readonly ClusterMember[], count: number, name: string): Promise<void> {
    await this.leader();
    const write = async (key: number): Promise<void> => {
      for (let number = key; number < count; number += FILL_KEYS) {
        const member = members[number % members.length];
        if (member !== undefined) await this.put(member, `/fill/${key}`, `${name}-${number}`);
      }
    };
    await Promise.all(Array.from({ length: FILL_KEYS }, (_, key) => write(key)));
  }

  /**
   * Returns the tree and member list on which all running members agree once they have caught up.
   * @throws Error if they keep differing. A single mismatch can come from a member's own writes.
   */
  async waitForSameTree(): Promise<string> {
    return eventually("all members have the same tree", () => this.#readSameTree());
  }

  async #readSameTree(): Promise<string> {
    const views = await Promise.all(
      this.running.map(async (member) => {
        await expectStatus(fetchWithTimeout(`${member.clientUrl}/v2/keys/?quorum=true`), 200);
        const tree = await fetchWithTimeout(`${member.clientUrl}/v2/keys/?recursive=true&sorted=true`);
        const members = await fetchWithTimeout(`${member.clientUrl}/v2/members`);
        return {
          member,
          text: await tree.text(),
          index: tree.headers.get("x-etcd-index"),
          members: await members.text(),
        };
      }),
    );
    const [first] = views;
    if (first === undefined) throw new Error("no member runs");
    for (const { member, text, index, members } of views) {
      if (index !== first.index)
        throw new Error(`${member.name} is at index ${index}, ${first.member.name} at ${first.index}`);
      if (members !== first.members)
        throw new Error(`${member.name} lists ${members}, ${first.member.name} ${first.members}`);
      // Each member computes TTLs with its own clock.
      const differs = withoutTtl(text) !== withoutTtl(first.text);
      if (differs) throw new Error(`${member.name} has ${text}\n${first.member.name} has ${first.text}`);
    }
    return first.text;
  }

  async #allocateMember(kind: EtcdBinaries, disk?: SmallDisk): Promise<Allocation> {
    const name = `${kind.version.replaceAll(".", "-")}-${++this.#numbers}`;
    const { scheme = "http" } = this.#options;
    const clientPort = await getFreePort();
    const listenPeerPort = await getFreePort();
    const peerPort = await this.links.advertise(name, listenPeerPort);
    return {
      name,
      kind,
      scheme,
      clientUrl: `${scheme}://127.0.0.1:${clientPort}`,
      peerUrl: `${scheme}://127.0.0.1:${peerPort}`,
      clientPort,
      peerPort,
      listenPeerPort,
      // Members of other clusters of the test have the same names.
      dataDir: join(disk?.dir ?? this.#lab.dir, `${name}-${listenPeerPort}`),
      ...(disk === undefined ? {} : { place: disk.place }),
      id: "",
    };
  }

  async #start(allocation: Allocation, bootstrap: readonly string[]): Promise<ClusterMember> {
    const { flags: given = STEADY } = this.#options;
    const flags = [
      ...bootstrap,
      ...(typeof given === "function" ? given(allocation.kind, allocation) : given),
    ];
    const { program } = await startMember(this.#lab, allocation.kind, { ...allocation, flags });
    return { ...allocation, program };
  }

  async #startNewcomer(
    kind: EtcdBinaries,
    announce: (peerUrl: string) => Promise<unknown>,
  ): Promise<ClusterMember> {
    const allocation = await this.#allocateMember(kind);
    await announce(allocation.peerUrl);
    // The new member fetches the list from any one peer, and exits if that peer has not applied the addition.
    for (const { peerUrl } of this.running)
      await waitForBody(`${peerUrl}/members`, `"${allocation.peerUrl}"`);
    const all = formatInitialCluster([...this.#members, allocation]);
    const member = await this.#start(allocation, [
      `--initial-cluster=${all}`,
      "--initial-cluster-state=existing",
    ]);
    await member.program.waitForOutput(READY);
    await this.#learnId(member);
    return member;
  }

  /** Asks the leader, because with auth enabled, an etcd leader rejects a promotion that another member forwards. */
  async #changeMembers(action: "add" | "promote", body: object): Promise<void> {
    await callGateway(await this.leader(), `cluster/member/${action}`, body);
  }

  /** Asks another member, because the removed one may exit before it responds. */
  async #dismiss(member: ClusterMember): Promise<void> {
    const by = this.running.find((other) => other !== member);
    assert(by !== undefined, `only ${member.name} runs`);
    await callGateway(by, "cluster/member/remove", { ID: toDecimalId(member.id) });
  }

  /** Reads the ID as text, because JSON.parse would round it. */
  async #learnId(member: ClusterMember): Promise<void> {
    const { name, peerUrl } = member;
    const [, id] = await waitForBody(`${peerUrl}/members`, `"id":(\\d+),"peerURLs":\\["${peerUrl}"`);
    member.id = toHexId(id);
    this.links.registerId(name, member.id);
  }
}

/** Waits until the body of a URL matches. */
export function waitForBody(url: string, pattern: string): Promise<RegExpExecArray> {
  return eventually(`${url} matches ${pattern}`, async () => {
    const text = observe(await (await fetchWithTimeout(url)).text());
    return new RegExp(pattern).exec(text) ?? undefined;
  });
}

async function expectStatus(sent: Promise<Response>, wanted: number): Promise<void> {
  const response = await sent;
  const text = await response.text();
  if (response.status !== wanted) throw new Error(`answered with ${response.status}: ${text}`);
}

function fetchWithTimeout(url: string): Promise<Response> {
  return fetch(url, { signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) });
}

function formatInitialCluster(members: readonly Allocation[]): string {
  return members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
}

function withoutTtl(text: string): string {
  return text.replaceAll(/"ttl":\d+,/g, "");
}
