/** The answers of all machines at one moment, from which `quorate status` and a recovery draw their conclusions. Pure. */
import type { MachineStatus } from "./machine-status.ts";

export interface MachineSurvey {
  /** Each machine that has answered appears once. They are sorted by name. */
  readonly machines: readonly AnsweringMachine[];
  /** By the agent's address. */
  readonly failures: ReadonlyMap<string, ConnectionFailure>;
  /** By peer URL. */
  readonly peers: ReadonlyMap<string, PeerProbeResult>;
}

export interface AnsweringMachine extends MachineStatus {
  /** Where it has answered: `HOST:PORT`, or the path of the local socket. */
  readonly address: string;
  /** How far its clock is ahead of the asking machine's. */
  readonly clockAheadMs: number;
  /** How long the answer took. Its clock may be further ahead by up to this much. */
  readonly answerMs?: number | undefined;
}

export interface ConnectionFailure {
  /**
   * `certificate` means that one side rejects the other's certificate. `foreign` means that another program, or the
   * agent of another token, has responded.
   */
  readonly type: "refused" | "timeout" | "certificate" | "foreign" | "error";
  /** A few words for a person, such as `connection refused`. */
  readonly text: string;
  /** Set if the program that responded seems to be an agent with another secret. */
  readonly isOtherToken?: true;
}

export type PeerProbeResult =
  | { readonly type: "member"; readonly clusterId: string }
  /** It keeps the connection open but reveals nothing, as a paused member does. */
  | { readonly type: "listening" }
  | ConnectionFailure;

/** Whether the response could come from a running member of this cluster. */
export function mayBeMember(answer: PeerProbeResult | undefined, clusterId: string): boolean {
  if (answer?.type === "member") return answer.clusterId === clusterId;
  return answer?.type === "listening" || answer?.type === "certificate";
}
