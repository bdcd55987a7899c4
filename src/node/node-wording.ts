/**
 * Rewords a node's log for a terminal. JSON lines keep etcd's messages, because probes and alerts match them. A line
 * that is not listed here is shown unchanged.
 */
import { type LogMessage, MSG } from "#lib/log/log-messages.ts";
import type { LogFields } from "#lib/log/logger.ts";
import { type Phrase, quoted, textOf, type Wording } from "#lib/log/pretty-line.ts";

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
  textOf(members) === ""
    ? "hidden"
    : { text: "found the members in DNS", fields: { domain, members, error } };

/** Creates the wording for one output. Outputs cannot share it, because it remembers earlier lines. */
export function nodeWording(): Wording {
  const rules = new Map(Object.entries({ ...discoveryRules(), ...memberRules() }));
  return (msg, fields, { level, caller }) => {
    const isDetail =
      caller === "raft" ? level === "info" : caller === "node/start-failure" && level === "warn";
    return isDetail || HIDDEN_LINES.has(msg) ? "hidden" : rules.get(msg)?.(fields);
  };
}

function discoveryRules(): Rules {
  const names: string[] = [];
  let hasHinted = false;
  const found = (name: unknown): "hidden" => {
    names.push(quoted(textOf(name)));
    return "hidden";
  };
  return {
    [MSG.srvLookup]: srvRule,
    [MSG.srvLookupTls]: srvRule,
    [MSG.foundSelf]: ({ name }) => found(name),
    [MSG.foundPeer]: ({ peer }) => found(peer),
    [MSG.waitingForPeers]: ({ "needed-peers": needed, hint, registering }) => {
      if (registering) return "hidden";
      const fields = hasHinted ? {} : { hint };
      hasHinted = true;
      const count = `${names.length} of ${names.length + Number(needed)}`;
      return {
        text: `${count} members registered (${names.join(", ") || "none"}), waiting for ${textOf(needed)} more`,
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
    [MSG.discoveryFailed]: (fields) => ({ text: "cannot start", fields }),
  };
}

function memberRules(): Rules {
  let phase: "starting" | "serving" | "stopping" = "starting";
  let clientUrls: unknown;
  let hasLeader = false;
  const peerUrls = new Map<unknown, string>();
  const unreachable = new Set<unknown>();
  const peer = (id: unknown): string => `peer ${peerUrls.get(id) ?? textOf(id)}`;
  const lost = (id: unknown, text: string, error?: unknown): Phrase | "hidden" => {
    unreachable.add(id);
    return phase === "stopping" ? "hidden" : { text: `${text} ${peer(id)}`, fields: { error } };
  };
  const changed =
    (verb: string): Rule =>
    ({ "remote-peer-id": id, "remote-peer-urls": urls }) => {
      const text = `${verb} ${textOf(urls) === "" ? peer(id) : `peer ${textOf(urls)}`}`;
      if (textOf(urls) === "") peerUrls.delete(id);
      else peerUrls.set(id, textOf(urls));
      return phase === "serving" ? { text } : "hidden";
    };
  return {
    [MSG.serverStarting]: (fields) => ({
      text: `${fields["member-initialized"] ? "restarting" : "starting"} member ${quoted(textOf(fields["name"]))}`,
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
      const leader = `member ${quoted(textOf(name || id))}${isLocal ? " (this node)" : ""}`;
      return { text: `${leader} is the leader`, fields: { term } };
    },
    [MSG.leaderLost]: () =>
      phase === "stopping" ? "hidden" : { level: "warn", text: "no leader; waiting for an election" },
    [MSG.transferFinished]: () => ({ text: "handed over the leadership" }),
    [MSG.peerAdded]: changed("added"),
    [MSG.newPeerAdded]: changed("added"),
    [MSG.peerUpdated]: changed("updated"),
    [MSG.peerRemoved]: changed("removed"),
    [MSG.peerActive]: ({ "peer-id": id }) =>
      unreachable.delete(id) ? { text: `connected to ${peer(id)}` } : "hidden",
    [MSG.peerInactive]: ({ "peer-id": id }) => lost(id, "lost the connection to"),
    [MSG.peerUnhealthy]: ({ "remote-peer-id": id, error, reason }) =>
      lost(id, "cannot reach", reason ?? error),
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
