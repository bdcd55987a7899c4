/**
 * Rewords a node's log for a terminal. JSON lines keep etcd's messages, because probes and alerts match them. A line
 * that is not listed here is shown unchanged.
 */

import type { LogFields } from "#lib/log/log-entry.ts";
import { type LogMessage, MSG } from "#lib/log/log-messages.ts";
import { formatFieldValue, type Phrase, quoteIfNeeded, type Wording } from "#lib/log/pretty-line.ts";

/** Lines that are too detailed for a terminal, or that repeat what another line says. */
const HIDDEN_LINES: ReadonlySet<string> = new Set<LogMessage>([
  MSG.running,
  MSG.variableUsed,
  MSG.defaultDataDir,
  MSG.alreadyInitialized,
  MSG.configuringPeerListeners,
  MSG.configuringClientListeners,
  MSG.simpleTokenUnsigned,
  MSG.discoveryIgnored,
  MSG.discoveryRetry,
  MSG.hostResolved,
  MSG.memberStarting,
  MSG.memberRestarting,
  MSG.servingPeers,
  MSG.streamEstablished,
  MSG.streamLost,
  MSG.memberPublished,
  MSG.servingInsecurely,
  MSG.servingSecurely,
  MSG.initialClusterVersion,
  MSG.transferStarting,
  MSG.serverClosing,
  MSG.proxyStarting,
  MSG.proxyPeerUrls,
  MSG.proxyStoredPeerUrls,
  MSG.proxyListening,
  MSG.noClientUrls,
]);

type Rule = (fields: LogFields) => Phrase | "hidden";

type Rules = Partial<Record<LogMessage, Rule>>;

/**
 * Hides an SRV lookup that found nothing, because one of the two record sets is always missing. If both are, the fatal
 * error gives the reasons.
 */
const srvRule: Rule = ({ "found-cluster": members, "discovery-srv": domain, error }) =>
  formatFieldValue(members) === ""
    ? "hidden"
    : { text: "found the members in DNS", fields: { domain, members, error } };

/** Creates the wording for one output. Outputs cannot share it, because it remembers earlier lines. */
export function createNodeWording(): Wording {
  const rules = new Map(Object.entries({ ...createDiscoveryRules(), ...createMemberRules() }));
  return (msg, fields, { level, caller }) => {
    const isDetail =
      caller === "raft" ? level === "info" : caller === "node/start-failure" && level === "warn";
    return isDetail || HIDDEN_LINES.has(msg) ? "hidden" : rules.get(msg)?.(fields);
  };
}

function createDiscoveryRules(): Rules {
  const names: string[] = [];
  let hasHinted = false;
  const recordName = (name: unknown): "hidden" => {
    names.push(quoteIfNeeded(formatFieldValue(name)));
    return "hidden";
  };
  return {
    [MSG.srvLookup]: srvRule,
    [MSG.srvLookupTls]: srvRule,
    [MSG.foundSelf]: ({ name }) => recordName(name),
    [MSG.foundPeer]: ({ peer }) => recordName(peer),
    [MSG.waitingForPeers]: ({ "needed-peers": needed, hint, registering }) => {
      if (registering) return "hidden";
      const fields = hasHinted ? {} : { hint };
      hasHinted = true;
      const count = `${names.length} of ${names.length + Number(needed)}`;
      return {
        text: `${count} members registered (${names.join(", ") || "none"}), waiting for ${formatFieldValue(needed)} more`,
        fields,
      };
    },
    [MSG.foundAllPeers]: () => ({
      text: `all members registered (${names.join(", ")})`,
    }),
    [MSG.discoveryUnreachable]: ({ error }) => ({
      text: "waiting for the discovery service",
      fields: { error },
    }),
    [MSG.proxyFallback]: () => ({
      level: "info",
      text: "the cluster is full, so this node becomes a proxy",
    }),
    [MSG.endpointsFound]: ({ endpoints }) => ({ text: "forwarding to the members", fields: { endpoints } }),
    [MSG.invalidFlags]: (fields) => ({ level: "fatal", text: "cannot start", fields }),
    [MSG.dataDirUnusable]: (fields) => ({ text: "cannot start", fields }),
    [MSG.discoveryFailed]: (fields) => ({ text: "cannot start", fields }),
  };
}

function createMemberRules(): Rules {
  let phase: "starting" | "serving" | "stopping" = "starting";
  let clientUrls: unknown;
  let hasLeader = false;
  const peerUrls = new Map<unknown, string>();
  const unreachable = new Set<unknown>();
  const peer = (id: unknown): string => `peer ${peerUrls.get(id) ?? formatFieldValue(id)}`;
  const describeLoss = (id: unknown, text: string, error?: unknown): Phrase | "hidden" => {
    unreachable.add(id);
    return phase === "stopping" ? "hidden" : { text: `${text} ${peer(id)}`, fields: { error } };
  };
  const createPeerChangeRule =
    (verb: string): Rule =>
    ({ "remote-peer-id": id, "remote-peer-urls": urls }) => {
      const text = `${verb} ${formatFieldValue(urls) === "" ? peer(id) : `peer ${formatFieldValue(urls)}`}`;
      if (formatFieldValue(urls) === "") peerUrls.delete(id);
      else peerUrls.set(id, formatFieldValue(urls));
      return phase === "serving" ? { text } : "hidden";
    };
  return {
    [MSG.serverStarting]: (fields) => ({
      text: `${fields["member-initialized"] ? "restarting" : "starting"} member ${quoteIfNeeded(formatFieldValue(fields["name"]))}`,
      fields: { "data-dir": fields["data-dir"], "peer-urls": fields["initial-advertise-peer-urls"] },
    }),
    [MSG.serverListening]: (fields) => {
      clientUrls = fields["advertise-client-urls"];
      return hasLeader ? "hidden" : { text: "waiting for a leader, which needs a majority of the members" };
    },
    [MSG.memberReady]: () => {
      phase = "serving";
      return { text: MSG.memberReady, fields: { "client-urls": clientUrls } };
    },
    [MSG.leaderElected]: ({ "leader-id": id, "leader-name": name, "is-local": isLocal, term }) => {
      hasLeader = true;
      const leader = `member ${quoteIfNeeded(formatFieldValue(name || id))}${isLocal ? " (this node)" : ""}`;
      return { text: `${leader} is the leader`, fields: { term } };
    },
    [MSG.leaderLost]: () =>
      phase === "stopping" ? "hidden" : { level: "warn", text: "no leader; waiting for an election" },
    [MSG.transferFinished]: () => ({ text: "handed over the leadership" }),
    [MSG.peerAdded]: createPeerChangeRule("added"),
    [MSG.newPeerAdded]: createPeerChangeRule("added"),
    [MSG.peerUpdated]: createPeerChangeRule("updated"),
    [MSG.peerRemoved]: createPeerChangeRule("removed"),
    [MSG.peerActive]: ({ "peer-id": id }) =>
      unreachable.delete(id) ? { text: `connected to ${peer(id)}` } : "hidden",
    [MSG.peerInactive]: ({ "peer-id": id }) => describeLoss(id, "lost the connection to"),
    [MSG.peerUnhealthy]: ({ "remote-peer-id": id, error, reason }) =>
      describeLoss(id, "cannot reach", reason ?? error),
    [MSG.versionUnknown]: (fields) =>
      unreachable.has(fields["remote-member-id"])
        ? "hidden"
        : { text: "failed to get a peer's version", fields },
    // A member that is stopping has already forgotten its peers, so this line would only be noise.
    [MSG.peerUnknown]: (fields) =>
      phase === "stopping" ? "hidden" : { text: "rejected an unknown peer", fields },
    [MSG.signalReceived]: () => {
      phase = "stopping";
      return { text: "shutting down" };
    },
    [MSG.serverClosed]: () => ({ text: "stopped" }),
  };
}
