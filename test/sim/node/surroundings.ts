/** What a node's surroundings do for it. */

import type { Message, NodeId } from "../../../src/node/raft/message.ts";
import type { MemoryBackend } from "../../support/memory-backend.ts";
import type { Random } from "../random.ts";
import type { Trace } from "../trace.ts";
import type { NodeState } from "./coverage.ts";
import type { SimNode } from "./node.ts";
import type { NodeWeather } from "./weather.ts";

export interface NodeSurroundings {
  readonly now: number;
  readonly random: Random;
  readonly weather: NodeWeather;
  /** Nodes take each other for etcd 3.4, beside which some things are done as that does them. */
  readonly hasOldMembers: boolean;
  readonly trace: Trace;
  readonly clusterId: bigint;
  /** For the files of its recoveries. */
  folderFor(id: NodeId): string;
  send(m: Message): void;
  /** Goes with the snapshot of this index, whoever made it: all members have the same then. */
  keepDatabase(index: number, database: MemoryBackend): void;
  databaseOf(index: number): MemoryBackend;
  isConnected(a: NodeId, b: NodeId): boolean;
  /** It has done what its replica wanted. */
  looked(node: SimNode): void;
  elected(node: SimNode, term: number): void;
  reached(state: NodeState, count?: number): void;
}
