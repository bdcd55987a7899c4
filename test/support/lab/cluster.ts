/** A cluster of etcd members of any version and quorate nodes, all controlled through the v2 API. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { getFreePort } from "../ports.ts";
import type { EtcdBinaries } from "./binaries.ts";
import { READY, startMember } from "./etcd.ts";
import { eventually, observe } from "./eventually.ts";
import type { Lab, Place } from "./lab.ts";
import { PeerLinks } from "./peer-links.ts";
import type { Program } from "./program.ts";
import { FORM, sendRequest } from "./rig/http.ts";
import type { SmallDisk } from "./small-disk.ts";

/** A member takes at most 7 s to respond. */
const RESPONSE_TIMEOUT_MS = 10_000;
const FILL_KEYS = 50;
/** Long timeouts keep a busy machine from causing elections. */
export const STEADY: readonly string[] = ["--election-timeout=3000", "--heartbeat-interval=300"];

export interface ClusterOptions {
  /** The flags for every start of every member. The default is `STEADY`. */
  readonly flags?: readonly string[] | ((kind: EtcdBinaries) => readonly string[]);
  /** The bootstrap flags. The default is a static list. */
  readonly bootstrap?: readonly string[];
  /** The disk of the first founding member. */
  readonly disk?: SmallDisk;
}

export interface ClusterMember {
  readonly name: string;
  readonly kind: EtcdBinaries;
  /** The most recently started process. */
  program: Program;
  readonly clientUrl: string;
  /** The advertised peer URL. */
  readonly peerUrl: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly listenPeerPort: number;
  readonly dataDir: string;
  readonly place?: Place;
  /** The member ID in hexadecimal. Empty until it is known. */
  id: string;
}

interface ListedMember {
  readonly id: string;
  readonly name: string;
  readonly peerURLs: readonly string[];
}

/**
 * Whether this is etcd 3.6 or 3.7. Without the v2 API, this class can only found such a cluster and ask for its leader.
 */
const lacksV2 = ({ version }: EtcdBinaries): boolean => /^3\.[67]\./.test(version);
const toHexId = (decimal = "0"): string => BigInt(decimal).toString(16);

async function callV3<T>(clientUrl: string, path: string): Promise<T> {
  return (await (await fetchWithTimeout(`${clientUrl}/v3/${path}`, { method: "POST" })).json()) as T;
}

async function listMembersAt({ clientUrl, kind }: ClusterMember): Promise<readonly ListedMember[]> {
  if (!lacksV2(kind))
    return ((await (await fetchWithTimeout(`${clientUrl}/v2/members`)).json()) as { members: ListedMember[] })
      .members;
  const { members } = await callV3<{ members: (ListedMember & { ID: string })[] }>(
    clientUrl,
    "cluster/member/list",
  );
  return members.map(({ ID, name, peerURLs }) => ({ id: toHexId(ID), name, peerURLs }));
}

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
    await Promise.all(cluster.#members.map(async ({ program }) => program.waitForOutput(READY)));
    await cluster.#learnIds();
    return cluster;
  }

  get members(): readonly ClusterMember[] {
    return this.#members;
  }

  get running(): readonly ClusterMember[] {
    return this.#members.filter(({ program }) => program.running);
  }

  filterByKind(kind: EtcdBinaries): readonly ClusterMember[] {
    return this.#members.filter((member) => member.kind === kind);
  }

  /** The leader that all running members agree on. */
  async leader(): Promise<ClusterMember> {
    return eventually("all members name one leader", async () => {
      const named = await Promise.all(
        this.running.map(async ({ clientUrl, kind }) => {
          if (lacksV2(kind))
            return toHexId((await callV3<{ leader?: string }>(clientUrl, "maintenance/status")).leader);
          const { id } = observe(await (await fetchWithTimeout(`${clientUrl}/v2/members/leader`)).json()) as {
            id?: string;
          };
          return id;
        }),
      );
      const [first] = observe(named);
      if (first === undefined || named.some((id) => id !== first)) return undefined;
      return this.#members.find(({ id, program }) => id === first && program.running);
    });
  }

  /** Starts a member again, on its data. */
  async restart(member: ClusterMember): Promise<void> {
    await member.program.stop("SIGKILL");
    const { program } = await this.#start(member, []);
    member.program = program;
    await member.program.waitForOutput(READY);
    await this.afterRestart?.();
  }

  /**
   * Removes a member, and returns its exit code once the others have a leader.
   * @param dismiss Sends the removal. The default uses another member's v2 API, and needs
   * `--strict-reconfig-check=false`.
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
   * @param announce Sends the addition. The default adds a voter through the v2 API.
   */
  async add(
    kind: EtcdBinaries,
    announce = (peerUrl: string): Promise<unknown> => this.#announce(peerUrl),
  ): Promise<ClusterMember> {
    const allocation = await this.#allocateMember(kind);
    await announce(allocation.peerUrl);
    // The new member fetches the list from any one peer, and exits if that peer has not applied the addition.
    for (const peer of this.running)
      await eventually(`${peer.name} lists ${allocation.name}`, async () => {
        const listed = observe(
          await (await fetchWithTimeout(`http://127.0.0.1:${peer.listenPeerPort}/members`)).text(),
        );
        return listed.includes(`"${allocation.peerUrl}"`) || undefined;
      });
    const all = formatInitialCluster([...this.#members, allocation]);
    const member = await this.#start(allocation, [
      "--initial-cluster",
      all,
      "--initial-cluster-state",
      "existing",
    ]);
    this.#members = [...this.#members, member];
    await member.program.waitForOutput(READY);
    await this.#learnIds();
    return member;
  }

  /** Deletes the data of a stopped member. */
  wipe({ dataDir }: ClusterMember): void {
    rmSync(dataDir, { recursive: true });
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

  async #allocateMember(kind: EtcdBinaries, disk?: SmallDisk): Promise<Omit<ClusterMember, "program">> {
    const name = `${kind.version.replaceAll(".", "-")}-${++this.#numbers}`;
    const clientPort = await getFreePort();
    const listenPeerPort = await getFreePort();
    const peerPort = await this.links.advertise(name, listenPeerPort);
    return {
      name,
      kind,
      clientUrl: `http://127.0.0.1:${clientPort}`,
      peerUrl: `http://127.0.0.1:${peerPort}`,
      clientPort,
      peerPort,
      listenPeerPort,
      // Members of other clusters of the test have the same names.
      dataDir: join(disk?.dir ?? this.#lab.dir, `${name}-${listenPeerPort}`),
      ...(disk === undefined ? {} : { place: disk.place }),
      id: "",
    };
  }

  async #start(
    allocation: Omit<ClusterMember, "program">,
    bootstrap: readonly string[],
  ): Promise<ClusterMember> {
    const { flags: given = STEADY } = this.#options;
    const flags = [...bootstrap, ...(typeof given === "function" ? given(allocation.kind) : given)];
    const { program } = await startMember(this.#lab, allocation.kind, { ...allocation, flags });
    return { ...allocation, program };
  }

  async #dismiss(member: ClusterMember): Promise<void> {
    const by = this.running.find((other) => other !== member);
    await expectStatus(
      fetchWithTimeout(`${by?.clientUrl}/v2/members/${member.id}`, { method: "DELETE" }),
      204,
    );
  }

  async #announce(peerUrl: string): Promise<void> {
    const [by] = this.running;
    const body = JSON.stringify({ peerURLs: [peerUrl] });
    const headers = { "Content-Type": "application/json" };
    await expectStatus(
      fetchWithTimeout(`${by?.clientUrl}/v2/members`, { method: "POST", headers, body }),
      201,
    );
  }

  async #learnIds(): Promise<void> {
    const [first] = this.running;
    // The queried member may be the last to learn of a new one.
    await eventually("all members are listed", async () => {
      for (const { id, peerURLs } of first === undefined ? [] : observe(await listMembersAt(first))) {
        const member = this.#members.find(({ peerUrl }) => peerURLs.includes(peerUrl));
        if (member === undefined) continue;
        member.id = id;
        this.links.registerId(member.name, id);
      }
      return this.#members.every(({ id }) => id !== "") || undefined;
    });
  }
}

async function expectStatus(sent: Promise<Response>, wanted: number): Promise<void> {
  const response = await sent;
  const text = await response.text();
  if (response.status !== wanted) throw new Error(`answered with ${response.status}: ${text}`);
}

function fetchWithTimeout(url: string, options: RequestInit = {}): Promise<Response> {
  return fetch(url, { ...options, signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) });
}

function formatInitialCluster(members: readonly Omit<ClusterMember, "program">[]): string {
  return members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
}

function withoutTtl(text: string): string {
  return text.replaceAll(/"ttl":\d+,/g, "");
}
