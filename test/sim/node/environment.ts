/** The services that the simulated world provides to a node. */

import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { Message, NodeId } from "#raft/message.ts";
import type { MemoryBackend } from "#test/support/memory-backend.ts";
import type { Random } from "../random.ts";
import type { Trace } from "../trace.ts";
import type { NodeState } from "./coverage.ts";
import type { SimNode } from "./node.ts";
import type { NodeScenario } from "./scenario.ts";

export interface NodeEnvironment {
  readonly now: number;
  readonly random: Random;
  readonly scenario: NodeScenario;
  /** Whether nodes treat each other as etcd 3.4 and follow its rules. */
  readonly hasOldMembers: boolean;
  readonly trace: Trace;
  readonly clusterId: bigint;
  /** Returns the folder for a node's recovery files. */
  getFolder(id: NodeId): string;
  send(m: Message): void;
  /** Stores the database for the snapshot at `index`. It is the same on all members. */
  storeDatabase(index: number, database: MemoryBackend): void;
  getDatabase(index: number): MemoryBackend;
  isConnected(a: NodeId, b: NodeId): boolean;
  /** Called after a node has performed its replica's effects. */
  afterTurn(node: SimNode): void;
  /** Called when a node has loaded its database, at a start or from a snapshot. */
  onOpened(node: SimNode, machine: V3Machine): void;
  onElected(node: SimNode, term: number): void;
  countState(state: NodeState, count?: number): void;
}
