/** A cluster of any programs. Unlike `Cluster`, it is controlled without the v2 API, which etcd 3.6 and 3.7 lack. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { must } from "#lib/assert.ts";
import { getCatchUpEntries, getLoadFlags, SNAPSHOT_COUNT } from "#test/rigs/node-faults/v3/flags.ts";
import { APPLIED_SNAPSHOT } from "#test/rigs/node-faults/v3/mixed-scenario.ts";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { type Member, NOT_IN_SYNC_YET, READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually, observe, retryUntilAccepted } from "#test/support/lab/eventually.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { ROOT } from "#test/support/linearizability/v3/grants.ts";
import { getFreePort } from "#test/support/ports.ts";

const CALL_TIMEOUT_MS = 10_000;
const WRITERS = 25;

export interface V3Member extends Member {
  readonly kind: EtcdBinaries;
}

interface Status {
  readonly header: { readonly member_id: string };
  readonly leader: string;
}

export class V3Cluster {
  members: V3Member[] = [];
  readonly #lab: Lab;

  private constructor(lab: Lab) {
    this.#lab = lab;
  }

  /**
   * Founds a cluster.
   * @param bootstrap The default is a static member list.
   */
  static async found(
    lab: Lab,
    kinds: readonly EtcdBinaries[],
    bootstrap?: readonly string[],
  ): Promise<V3Cluster> {
    const cluster = new V3Cluster(lab);
    const slots = await Promise.all(kinds.map(async (kind) => ({ kind, ...(await allocateSlot()) })));
    const flags = bootstrap ?? [initialCluster(slots)];
    cluster.members = await Promise.all(slots.map((slot) => cluster.#start(slot.kind, slot, flags)));
    await waitUntilReady(cluster.members);
    return cluster;
  }

  at(index: number): V3Member {
    return must(this.members.at(index), () => `there is no member ${index}`);
  }

  /** Adds a learner and promotes it. */
  async add(kind: EtcdBinaries): Promise<void> {
    const slot = await allocateSlot();
    await this.#change("add", { peerURLs: [slot.peerUrl], isLearner: true });
    // The new member may ask any other for the member list.
    for (const { peerUrl } of this.members) await waitForBody(`${peerUrl}/members`, slot.peerUrl);
    const flags = [initialCluster([...this.members, slot]), "--initial-cluster-state=existing"];
    const member = await this.#start(kind, slot, flags);
    await member.program.waitForOutput(READY);
    const ID = await this.#fetchId(member);
    await retryUntilAccepted(NOT_IN_SYNC_YET, () => this.#change("promote", { ID }));
    this.members.push(member);
  }

  async remove(member: V3Member): Promise<void> {
    await this.makeLeader(this.at(member === this.at(0) ? 1 : 0));
    const ID = await this.#fetchId(member);
    this.members = this.members.filter((other) => other !== member);
    await this.#change("remove", { ID });
    const { code } = await member.program.waitForExit();
    if (code !== 0) throw new Error(`${member.name} was removed, and ended with ${code}`);
  }

  /** Starts a program on a member's data, which is exported first if etcd takes over from quorate. */
  async restart(member: V3Member, kind: EtcdBinaries = member.kind): Promise<void> {
    await member.program.stop();
    if (kind.command === undefined && !existsSync(join(member.dataDir, "member/snap/db")))
      await this.#lab.ok(member.kind.etcd, ["ctl", "snapshot", "export", "--data-dir", member.dataDir]);
    Object.assign(member, await this.#start(kind, member, []));
    await member.program.waitForOutput(READY);
  }

  async makeLeader(member: V3Member): Promise<void> {
    const targetID = await this.#fetchId(member);
    const leader = await this.#findLeader();
    if (leader === member) return;
    await call(leader, "maintenance/transfer-leadership", { targetID });
    await eventually(`${member.name} leads`, async () => (await this.#findLeader()) === member || undefined);
  }

  /** Keeps `to` down until the log of `from` has moved on, and checks that it then gets a snapshot. */
  async sendSnapshot(from: V3Member, to: V3Member): Promise<void> {
    await this.makeLeader(from);
    // A leader keeps its log for 30 s after it has sent a snapshot, so the log may have to grow for that long.
    do {
      await to.program.stop("SIGKILL");
      for (let count = 0; count < getCatchUpEntries(from.kind) + 2 * SNAPSHOT_COUNT; count += WRITERS)
        await growLog(from);
      await this.restart(to);
    } while (!APPLIED_SNAPSHOT.test(to.program.output));
  }

  /** Waits until every member has this cluster version, and this storage version if it reports one. */
  async waitForVersion(minor: string): Promise<void> {
    const pattern = `"etcdcluster":"${minor}.0"(,"storage":"${minor}.0")?}`;
    for (const { peerUrl } of this.members) await waitForBody(`${peerUrl}/version`, pattern);
  }

  #findLeader(): Promise<V3Member> {
    return eventually("a member leads", async () => {
      for (const member of this.members.filter(({ program }) => program.running)) {
        const { header, leader } = observe(await call<Status>(member, "maintenance/status"));
        if (header.member_id === leader) return member;
      }
      return undefined;
    });
  }

  /** Returns the member's ID as decimal text, because JSON.parse would round it. */
  async #fetchId({ peerUrl }: V3Member): Promise<string> {
    const [, id = ""] = await waitForBody(`${peerUrl}/members`, `"id":(\\d+),"peerURLs":\\["${peerUrl}"`);
    return id;
  }

  async #change(action: string, body: object): Promise<void> {
    await call(await this.#findLeader(), `cluster/member/${action}`, body);
  }

  async #start(kind: EtcdBinaries, slot: MemberSlot, bootstrap: readonly string[]): Promise<V3Member> {
    return {
      kind,
      ...(await startMember(this.#lab, kind, { ...slot, flags: [...bootstrap, ...getLoadFlags(kind)] })),
    };
  }
}

/** Waits until all members have the same keys and the same member list, and returns both as text. */
export async function waitForAgreement({ members }: V3Cluster): Promise<string> {
  return eventually("all members agree", async () => {
    const views = await Promise.all(
      members.map(async (member) => {
        const keys = await call<{ kvs?: unknown }>(member, "kv/range", { key: "AA==", range_end: "AA==" });
        return `${JSON.stringify(keys.kvs)} ${observe(await (await fetch(`${member.peerUrl}/members`)).text())}`;
      }),
    );
    if (new Set(views).size > 1) throw new Error(views.join(""));
    return views[0];
  });
}

type MemberSlot = Pick<Member, "name" | "peerPort" | "peerUrl">;

async function allocateSlot(): Promise<MemberSlot> {
  const peerPort = await getFreePort();
  return { name: `m${peerPort}`, peerPort, peerUrl: `http://127.0.0.1:${peerPort}` };
}

const initialCluster = (slots: readonly MemberSlot[]): string =>
  `--initial-cluster=${slots.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",")}`;

/** Adds entries without revisions, which the checker of the load would not expect. */
async function growLog(member: Member): Promise<unknown> {
  const token = await logIn(member, ROOT);
  const append = (): Promise<unknown> =>
    post(member, "kv/deleterange", { key: btoa("absent") }, token).catch((error: unknown) => {
      // The load changes permissions all the time. A request that such a change overtakes fails, but is in the log.
      if (!String(error).includes("revision of auth store is old")) throw error;
    });
  return Promise.all(Array.from({ length: WRITERS }, append));
}

/** Waits until the body of a URL matches. */
export function waitForBody(url: string, pattern: string): Promise<RegExpExecArray> {
  return eventually(`${url} matches ${pattern}`, async () => {
    const text = observe(await (await fetch(url, { signal: AbortSignal.timeout(CALL_TIMEOUT_MS) })).text());
    return must(new RegExp(pattern).exec(text) ?? undefined, () => text);
  });
}

/** Calls the JSON gateway. @param user Logs in if auth is enabled, with the name as the password. */
export async function call<T = unknown>(
  member: Member,
  path: string,
  body: object = {},
  user = ROOT,
): Promise<T> {
  return (await post(member, path, body, await logIn(member, user))) as T;
}

async function logIn(member: Member, name: string): Promise<string | undefined> {
  try {
    return ((await post(member, "auth/authenticate", { name, password: name })) as { token: string }).token;
  } catch (error) {
    if (String(error).includes("authentication is not enabled")) return undefined;
    throw error;
  }
}

async function post({ clientUrl }: Member, path: string, body: object, token?: string): Promise<unknown> {
  const response = await fetch(`${clientUrl}/v3/${path}`, {
    method: "POST",
    headers: token === undefined ? {} : { Authorization: token },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(CALL_TIMEOUT_MS),
  });
  if (!response.ok) throw new Error(`${clientUrl}/v3/${path}: ${await response.text()}`);
  return response.json();
}
