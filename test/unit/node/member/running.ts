/** Runs complete members in this process, with real files and real sockets. */
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Registry } from "@prometheus-io/client";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { SimpleTokens } from "#etcd-core/state/auth/simple-tokens.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { createNodeMetrics } from "#node/member/node-metrics.ts";
import { type RunningNode, startNode } from "#node/member/start.ts";
import { put } from "./group.ts";

/** A leadership transfer is abandoned after one election timeout. This one outlasts a stall of the process or disk. */
export const LONG_ELECTION_TIMEOUT = "--election-timeout=10000";

export interface MemberSlot {
  readonly name: string;
  readonly peerUrl: string;
  readonly dataDir: string;
  readonly server: Server;
  listener: RequestListener | undefined;
}

/** Starts members for a test and stops them afterwards. */
export class Lab {
  readonly dir = mkdtempSync(join(tmpdir(), "quorate-node-"));
  readonly #places: MemberSlot[] = [];
  readonly #nodes: RunningNode[] = [];
  /** The member that is partitioned from the others. */
  #cutOff: { readonly reserveSlot: MemberSlot; readonly id: string } | undefined = undefined;

  /** Reserves a peer port and a data directory for a member, without starting it. */
  async reserveSlot(name: string): Promise<MemberSlot> {
    const server = createServer((request, response) => {
      const { listener } = slot;
      const { reserveSlot: cut, id } = this.#cutOff ?? {};
      const isCut = cut !== undefined && (cut === slot || id === request.headers["x-server-from"]);
      if (listener === undefined || isCut) request.socket.destroy();
      else listener(request, response);
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as AddressInfo;
    const dataDir = join(this.dir, name);
    const slot: MemberSlot = {
      name,
      peerUrl: `http://127.0.0.1:${port}`,
      dataDir,
      server,
      listener: undefined,
    };
    this.#places.push(slot);
    return slot;
  }

  /**
   * Starts a member in a slot.
   * @param flags Additional flags.
   */
  async start(slot: MemberSlot, how: Bootstrap, flags: readonly string[] = []): Promise<RunningNode> {
    const registry = new Registry();
    const node = await startNode({
      config: buildConfig(slot, flags),
      bootstrap: () => Promise.resolve({ type: "member", ...how(slot) }),
      peerTls: undefined,
      tokens: { simple: new SimpleTokens(300_000), jwt: undefined },
      registry,
      metrics: createNodeMetrics(registry),
      logger: silentLogger,
    });
    slot.listener = node.handlePeer;
    this.#nodes.push(node);
    void closeWith(node, slot);
    return node;
  }

  /** Partitions this member from the others in both directions, until `rejoin` is called. */
  isolate(slot: MemberSlot, node: RunningNode): void {
    this.#cutOff = { reserveSlot: slot, id: formatId(node.v2.memberId) };
    for (const { server } of this.#places) server.closeAllConnections();
  }

  rejoin(): void {
    this.#cutOff = undefined;
  }

  async end(): Promise<void> {
    for (const node of this.#nodes) await node.stop();
    for (const { server } of this.#places) {
      server.closeAllConnections();
      server.close();
    }
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/** Stops serving peer requests when the node stops. */
async function closeWith(node: RunningNode, slot: MemberSlot): Promise<void> {
  await node.stopped;
  slot.listener = undefined;
}

type Bootstrap = (slot: MemberSlot) => {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly isNew: boolean;
  readonly members: readonly Member[];
};

/** Returns a bootstrap function that founds a new cluster of these members. */
export function newCluster(slots: readonly MemberSlot[]): Bootstrap {
  const { id, members } = foundCluster(new Map(slots.map(({ name, peerUrl }) => [name, [peerUrl]])), "token");
  return ({ name }) => {
    const self = members.find((member) => member.name === name);
    if (self === undefined) throw new Error(`${name} is no member`);
    return { memberId: self.id, clusterId: id, isNew: true, members };
  };
}

/** Returns a bootstrap function that joins the cluster of `node`. The new member must already have been added there. */
export function joinCluster(node: RunningNode): Bootstrap {
  return ({ peerUrl }) => {
    const { members, clusterId } = node.v2;
    const self = members.find(({ peerUrls }) => peerUrls.includes(peerUrl));
    if (self === undefined) throw new Error(`nobody has added ${peerUrl}`);
    return { memberId: self.id, clusterId, isNew: false, members };
  };
}

export function failIfBootstrapped(): never {
  throw new Error("a member that restarts needs no bootstrap");
}

function buildConfig({ name, peerUrl, dataDir }: MemberSlot, flags: readonly string[]): NodeConfig {
  const args = ["--name", name, "--data-dir", dataDir, "--initial-advertise-peer-urls", peerUrl];
  args.push("--listen-peer-urls", peerUrl, "--initial-cluster", `${name}=${peerUrl}`);
  const command = readNodeConfig([...args, ...flags], {}, createLogger("fatal"));
  if (command.type !== "run") throw new Error("these flags start nothing");
  return command.config;
}

/** Writes a v2 key, and throws the store's error if the write fails. */
export async function write(node: RunningNode, key: string, value: string): Promise<void> {
  const result = await node.v2.propose(put(`/1/${key}`, value));
  if (result instanceof V2Error) throw new Error(result.name);
}

export function read(node: RunningNode, key: string): string | undefined {
  const found = node.v2.store.get(`/1/${key}`, false, false, 0n);
  return found instanceof V2Error ? undefined : found.node.value;
}

/** Polls until the condition holds. Only the test's own timeout ends the wait. */
export async function waitUntil(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 10));
}
