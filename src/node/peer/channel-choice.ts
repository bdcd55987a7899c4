/** Selects the messages to send and their channel (etcd `rafthttp/peer.go`, `etcdserver/raft.go`). Pure. */
import { isLocalType, type Message, MessageType, NONE, type NodeId } from "#raft/message.ts";

/** `msgapp` and `message` are streams. `pipeline` sends one request per message. */
export type PeerChannel = "msgapp" | "message" | "pipeline";

/**
 * Picks the channel for a message. An open stream is preferred, and the pipeline is the fallback.
 * @param isAttached Whether the peer has a stream of that kind open.
 */
export function chooseChannel(
  m: Message,
  isAttached: Readonly<Record<"msgapp" | "message", boolean>>,
): PeerChannel {
  if (m.type === MessageType.app && isAttached.msgapp) return "msgapp";
  return isAttached.message ? "message" : "pipeline";
}

/**
 * Filters a batch. Only the last append response to each member is sent, because it supersedes the earlier ones.
 * Snapshots are sent separately.
 */
export function selectMessagesToSend(messages: readonly Message[], local: NodeId): readonly Message[] {
  const lastAcks = new Map<NodeId, Message>();
  for (const m of messages) if (m.type === MessageType.appResp) lastAcks.set(m.to, m);
  return messages.filter((m) => {
    if (m.to === NONE || m.to === local) return false;
    if (isLocalType(m.type) || m.type > MessageType.preVoteResp || m.type === MessageType.snap) return false;
    return m.type !== MessageType.appResp || lastAcks.get(m.to) === m;
  });
}
