/** Formats ids and types for log lines, as etcd-io/raft does. Pure. */
import { type MessageType, type NodeId } from "./message.ts";
import type { Role } from "./raft.ts";

const MESSAGE_TYPE_NAMES: Readonly<Record<MessageType, string>> = {
  0: "MsgHup",
  1: "MsgBeat",
  2: "MsgProp",
  3: "MsgApp",
  4: "MsgAppResp",
  5: "MsgVote",
  6: "MsgVoteResp",
  7: "MsgSnap",
  8: "MsgHeartbeat",
  9: "MsgHeartbeatResp",
  10: "MsgUnreachable",
  11: "MsgSnapStatus",
  12: "MsgCheckQuorum",
  13: "MsgTransferLeader",
  14: "MsgTimeoutNow",
  15: "MsgReadIndex",
  16: "MsgReadIndexResp",
  17: "MsgPreVote",
  18: "MsgPreVoteResp",
  19: "MsgStorageAppend",
  20: "MsgStorageAppendResp",
  21: "MsgStorageApply",
  22: "MsgStorageApplyResp",
  23: "MsgForgetLeader",
};

const ROLE_NAMES: Readonly<Record<Role, string>> = {
  follower: "StateFollower",
  preCandidate: "StatePreCandidate",
  candidate: "StateCandidate",
  leader: "StateLeader",
};

/** Formats an id in hexadecimal, without leading zeros. */
export function hex(id: NodeId): string {
  return id.toString(16);
}

export function messageTypeName(type: MessageType): string {
  return MESSAGE_TYPE_NAMES[type];
}

export function roleName(role: Role): string {
  return ROLE_NAMES[role];
}
