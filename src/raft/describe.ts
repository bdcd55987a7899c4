/** Formats ids and types for log lines, as etcd-io/raft does. Pure. */
import { MessageType, type NodeId } from "./message.ts";
import type { Role } from "./raft.ts";

/** Maps the type `appResp` to `MsgAppResp`. */
const MESSAGE_TYPE_NAMES = Object.fromEntries(
  Object.entries(MessageType).map(([name, type]) => [
    type,
    `Msg${name.charAt(0).toUpperCase()}${name.slice(1)}`,
  ]),
) as Readonly<Record<MessageType, string>>;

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

export function formatMessageType(type: MessageType): string {
  return MESSAGE_TYPE_NAMES[type];
}

export function formatRole(role: Role): string {
  return ROLE_NAMES[role];
}
