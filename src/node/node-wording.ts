/**
 * Rewords a node's log for a terminal. The JSON lines keep etcd's words, which probes and alerts match. A line that is
 * not listed here appears as it is.
 */
import type { LogFields } from "#lib/log/logger.ts";
import { type Phrase, quoted, textOf, type Wording } from "#lib/log/pretty-line.ts";

/** Details, and lines whose news another line gives. */
export const HIDDEN_LINES: ReadonlySet<string> = new Set([
  "Running: ",
  "recognized and used environment variable",
  "'data-dir' was empty; using default",
  "server has been already initialized",
  "configuring peer listeners",
  "configuring client listeners",
  "simple token is not cryptographically signed",
  "discovery token is ignored since cluster already initialized; valid logs are found",
  "retry connecting to discovery service",
  "resolved URL Host",
  "starting local member",
  "restarting local member",
  "serving peer traffic",
  "established TCP streaming connection with remote peer",
  "lost TCP streaming connection with remote peer",
  "published local member to cluster through raft",
  "serving client traffic insecurely; this is strongly discouraged!",
  "serving client traffic securely",
  "set initial cluster version",
  "leadership transfer starting",
  "closing etcd server",
  "v2 API proxy starting",
  "proxy using peer URLS",
  "proxy using peer URLS from cluster file",
  "v2 proxy started listening on client requests",
  "advertise client URLs are not set",
]);

type Rule = (fields: LogFields) => Phrase | "hidden";

const SRV_LINE = /^get cluster for \S+ SRV$/;

/** One of the two record sets is always missing. If both are, the fatal error gives the reasons. */
const srvRule: Rule = ({ "found-cluster": members, "discovery-srv": domain, error }) =>
  textOf(members) === ""
    ? "hidden"
    : { text: "found the members in DNS", fields: { domain, members, error } };

/** Each output needs its own wording, which remembers the earlier lines. */
export function nodeWording(): Wording {
  const rules = new Map(Object.entries(nodeRules()));
  return (msg, fields, { level, caller }) => {
    const isDetail =
      caller === "raft" ? level === "info" : caller === "node/start-failure" && level === "warn";
    return isDetail || HIDDEN_LINES.has(msg)
      ? "hidden"
      : (SRV_LINE.test(msg) ? srvRule : rules.get(msg))?.(fields);
  };
}

/** Returns new rules by log message. They share state, such as the members seen so far. */
export function nodeRules(): Readonly<Record<string, Rule>> {
  return { ...discoveryRules(), ...memberRules() };
}

function discoveryRules(): Record<string, Rule> {
  const names: string[] = [];
  let hasHinted = false;
  let lastReason: unknown;
  const found = (name: unknown): "hidden" => {
    names.push(quoted(textOf(name)));
    return "hidden";
  };
  return {
    "found self from discovery server": ({ name }) => found(name),
    "found peer from discovery server": ({ peer }) => found(peer),
    "found peers from discovery server; waiting for more": ({
      "needed-peers": needed,
      hint,
      registering,
    }) => {
      if (registering) return "hidden";
      const fields = hasHinted ? {} : { hint };
      hasHinted = true;
      const count = `${names.length} of ${names.length + Number(needed)}`;
      return {
        text: `${count} members registered (${names.join(", ") || "none"}), waiting for ${textOf(needed)} more`,
        fields,
      };
    },
    "found all needed peers from discovery server": () => ({
      text: `all members registered (${names.join(", ")})`,
    }),
    "failed to connect to discovery service": ({ error }) => ({
      text: "waiting for the discovery service",
      fields: { error },
    }),
    "discovery cluster is full, falling back to proxy": () => ({
      level: "info",
      text: "the cluster is full, so this node becomes a proxy",
    }),
    "waiting to join the cluster": ({ reason, remaining, waited }) => {
      const isRepeated = reason === lastReason && remaining !== undefined;
      lastReason = reason;
      return isRepeated
        ? { text: `replacing the silent member in ${textOf(remaining)}` }
        : { text: `waiting to join the cluster: ${textOf(reason)}`, fields: { remaining, waited } };
    },
    "endpoints found": ({ endpoints }) => ({ text: "forwarding to the members", fields: { endpoints } }),
    "failed to verify flags": (fields) => ({ level: "fatal", text: "cannot start", fields }),
    "discovery failed": (fields) => ({ text: "cannot start", fields }),
  };
}

function memberRules(): Record<string, Rule> {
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
    "starting an etcd server": (fields) => ({
      text: `${fields["member-initialized"] ? "restarting" : "starting"} member ${quoted(textOf(fields["name"]))}`,
      fields: { "data-dir": fields["data-dir"], "peer-urls": fields["initial-advertise-peer-urls"] },
    }),
    "now serving peer/client/metrics": (fields) => {
      clientUrls = fields["advertise-client-urls"];
      return hasLeader ? "hidden" : { text: "waiting for a leader, which needs a majority of the members" };
    },
    "ready to serve client requests": () => {
      phase = "serving";
      return { text: "ready to serve client requests", fields: { "client-urls": clientUrls } };
    },
    "elected leader": ({ "leader-id": id, "leader-name": name, "is-local": isLocal, term }) => {
      hasLeader = true;
      const leader = `member ${quoted(textOf(name || id))}${isLocal ? " (this node)" : ""}`;
      return { text: `${leader} is the leader`, fields: { term } };
    },
    "lost leader": () =>
      phase === "stopping" ? "hidden" : { level: "warn", text: "no leader; waiting for an election" },
    "leadership transfer finished": () => ({ text: "handed over the leadership" }),
    "added remote peer": changed("added"),
    "added new remote peer": changed("added"),
    "updated remote peer": changed("updated"),
    "removed remote peer": changed("removed"),
    "peer became active": ({ "peer-id": id }) =>
      unreachable.delete(id) ? { text: `connected to ${peer(id)}` } : "hidden",
    "peer became inactive (message send to peer failed)": ({ "peer-id": id }) =>
      lost(id, "lost the connection to"),
    "prober detected unhealthy status": ({ "remote-peer-id": id, error }) =>
      lost(id, "cannot reach", textOf(error).replace(/^cannot request \S+ /, "")),
    "failed to get version": (fields) =>
      unreachable.has(fields["remote-member-id"])
        ? "hidden"
        : { text: "failed to get a peer's version", fields },
    // A member that stops has already forgotten its peers.
    "failed to find remote peer in cluster": (fields) =>
      phase === "stopping" ? "hidden" : { text: "rejected an unknown peer", fields },
    "received signal; shutting down": () => {
      phase = "stopping";
      return { text: "shutting down" };
    },
    "closed etcd server": () => ({ text: "stopped" }),
  };
}
