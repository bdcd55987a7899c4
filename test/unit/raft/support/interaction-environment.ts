import { RefusedError } from "#lib/errors.ts";
import {
  type ConfChange,
  type ConfChangeTransition,
  confChangeV1,
  confChangeV2,
  EMPTY_CONF_STATE,
} from "#raft/conf.ts";
import { formatMessageType, formatRole } from "#raft/describe.ts";
import { MessageType, NO_BYTES, type NodeId, raftMessage, type Snapshot } from "#raft/message.ts";
import type { RaftConfig } from "#raft/raft-config.ts";
import { Group, type Member, REJECTIONS } from "../interaction/group.ts";
import { Output } from "../interaction/output.ts";
import { type Directive, type Environment, type Execute, getArgValue } from "./datadriven.ts";
import { describeEntries, describeMessage, parseChanges } from "./script-text.ts";

/** A command prints to the group's output. A `CommandError` is printed at any log level. */
type Command = (group: Group, directive: Directive) => void;

/** An expected failure of a command, which becomes part of the output. */
class CommandError extends Error {}

const COMMANDS: Readonly<Record<string, Command>> = {
  _breakpoint: () => undefined,

  /** `add-nodes COUNT voters=(1,2) learners=(3) index=10 content=TEXT` and options of `parseOptions`. */
  "add-nodes": (group, directive) => {
    const snapshot = parseSnapshot(directive);
    const isEmpty = snapshot.confState === EMPTY_CONF_STATE && snapshot.index === 0;
    if (!isEmpty && snapshot.index <= 1)
      throw new CommandError("index must be specified as > 1 due to bootstrap");
    for (let left = parseNumberArg(directive, 0); left > 0; left -= 1)
      group.add(parseOptions(directive), snapshot);
  },

  campaign: (group, directive) => getFirstMember(group, directive).node.campaign(),

  /** `compact ID INDEX` */
  compact: (group, directive) => {
    const member = getFirstMember(group, directive);
    reportRejection(() => member.storage.compact(parseNumberArg(directive, 1)));
    printLog(group, member);
  },

  /** `deliver-msgs ID … drop=(ID, …) type=TYPE` */
  "deliver-msgs": (group, directive) => {
    const type = parseMessageType(directive);
    let count = 0;
    for (const { key, values } of directive.args) {
      if (values.length === 0) count += group.deliver(BigInt(key), type, false);
      else if (key === "drop") for (const id of values) count += group.deliver(BigInt(id), type, true);
    }
    if (count === 0) group.output.line("no messages");
  },

  "process-ready": (group, directive) =>
    forEach(group, directive, "handling Ready", (member) => group.processReady(member)),

  "process-append-thread": (group, directive) =>
    forEach(group, directive, "processing append thread", (member) => group.processAppendThread(member)),

  "process-apply-thread": (group, directive) =>
    forEach(group, directive, "processing apply thread", (member) => group.processApplyThread(member)),

  "log-level": (group, directive) => void group.output.setLevel(directive.args[0]?.key ?? ""),

  "raft-log": (group, directive) => printLog(group, getFirstMember(group, directive)),

  /** One line for each member, as it sees itself. */
  "raft-state": (group) => {
    for (const { node } of group.members) {
      const { id, softState, hardState, config } = node.status();
      const isVoter = config.voters.includes(id) || config.votersOutgoing.includes(id);
      group.output.line(
        `${id}: ${formatRole(softState.role)} (${isVoter ? "Voter" : "Non-Voter"}) Term:${hardState.term} Lead:${softState.leader}`,
      );
    }
  },

  /** `set-randomized-election-timeout ID timeout=TICKS`: until the member changes its role or term. */
  "set-randomized-election-timeout": (group, directive) => {
    getFirstMember(group, directive).node.raft.electionTimeout = Number(getArgValue(directive, "timeout"));
  },

  /** `stabilize ID … log-level=LEVEL` */
  stabilize: (group, directive) => {
    const level = getArgValue(directive, "log-level");
    const before = level === undefined ? undefined : group.output.setLevel(level);
    const members = listNamedMembers(group, directive);
    group.stabilize(members.length > 0 ? members : group.members);
    if (before !== undefined) group.output.setLevel(before);
  },

  /** One line for each member, as its leader sees it. */
  status: (group, directive) => {
    for (const { id, text } of getFirstMember(group, directive).node.status().members)
      group.output.line(`${id}: ${text}`);
  },

  "tick-election": (group, directive) => {
    const { node, config } = getFirstMember(group, directive);
    for (let tick = 0; tick < config.electionTicks; tick += 1) node.tick();
  },

  "tick-heartbeat": (group, directive) => {
    const { node, config } = getFirstMember(group, directive);
    for (let tick = 0; tick < config.heartbeatTicks; tick += 1) node.tick();
  },

  /** `transfer-leadership from=ID to=ID` */
  "transfer-leadership": (group, directive) =>
    group.member(parseIdArg(directive, "from")).node.transferLeader(parseIdArg(directive, "to")),

  "forget-leader": (group, directive) => getFirstMember(group, directive).node.forgetLeader(),

  /** `send-snapshot FROM TO` */
  "send-snapshot": (group, directive) => {
    const from = getFirstMember(group, directive);
    const { term } = from.node.status().hardState;
    const snapshot = from.storage.snapshot();
    const m = raftMessage(MessageType.snap, from.id, BigInt(parseNumberArg(directive, 1)), term, {
      snapshot,
    });
    group.send(m);
    group.output.write(describeMessage(m));
  },

  /** `propose ID TEXT` */
  propose: (group, directive) => {
    const data = new TextEncoder().encode(directive.args[1]?.key);
    report(getFirstMember(group, directive).node.propose([data]));
  },

  /** `propose-conf-change ID v1=true transition=auto|implicit|explicit`, with changes such as `v3 l4 r5` below it. */
  "propose-conf-change": (group, directive) =>
    report(getFirstMember(group, directive).node.proposeConfChange(parseConfChange(directive))),

  /** `report-unreachable ON ID` */
  "report-unreachable": (group, directive) =>
    getFirstMember(group, directive).node.reportUnreachable(BigInt(parseNumberArg(directive, 1))),

  /** `read-index ID CONTEXT` */
  "read-index": (group, directive) =>
    getFirstMember(group, directive).node.readIndex(new TextEncoder().encode(directive.args[1]?.key)),

  /** `report-snapshot ON ID finished|failed` */
  "report-snapshot": (group, directive) =>
    getFirstMember(group, directive).node.reportSnapshot(
      BigInt(parseNumberArg(directive, 1)),
      directive.args[2]?.key === "failed" ? "failed" : "finished",
    ),
};

/**
 * Runs groups of members message by message. Members are numbered from 1 in the order in which they are added. The
 * commands `read-index` and `report-snapshot` are our own, and all others come from etcd-io/raft.
 */
export const interactionEnvironment: Environment = {
  name: "interaction",
  commands: Object.keys(COMMANDS),
  start: (): Execute => {
    const output = new Output();
    const group = new Group(output);
    return (directive) => {
      let failure = "";
      try {
        const command = COMMANDS[directive.command];
        if (command === undefined) throw new CommandError("unknown command");
        command(group, directive);
      } catch (error) {
        if (!(error instanceof CommandError)) throw error;
        failure = error.message;
      }
      const printed = output.take() + failure;
      return printed === "" ? "ok" : printed;
    };
  },
};

type Options = Omit<RaftConfig, "id" | "storage" | "logger">;

function parseOptions(directive: Directive): Options {
  const isOn = (key: string): boolean => getArgValue(directive, key) === "true";
  return {
    electionTicks: 3,
    heartbeatTicks: 1,
    applied: Number(getArgValue(directive, "index") ?? 0),
    asyncStorageWrites: isOn("async-storage-writes"),
    messageBytesMax: Infinity,
    applyingBytesMax: Number(getArgValue(directive, "max-committed-size-per-ready") ?? Infinity),
    uncommittedBytesMax: Infinity,
    inflightMessagesMax: Number(getArgValue(directive, "inflight") ?? 0x7fff_ffff),
    inflightBytesMax: 0,
    checkQuorum: isOn("checkquorum"),
    preVote: isOn("prevote"),
    readOnly: getArgValue(directive, "read-only") === "lease-based" ? "leaseBased" : "safe",
    disableProposalForwarding: false,
    disableConfChangeValidation: isOn("disable-conf-change-validation"),
    stepDownOnRemoval: isOn("step-down-on-removal"),
    random: () => 0,
  };
}

function parseSnapshot(directive: Directive): Snapshot {
  const ids = (key: string): bigint[] =>
    directive.args.find((arg) => arg.key === key)?.values.map((id) => BigInt(id)) ?? [];
  const voters = ids("voters");
  const learners = ids("learners");
  const index = Number(getArgValue(directive, "index") ?? 0);
  const content = getArgValue(directive, "content");
  if (voters.length === 0 && learners.length === 0 && index === 0 && content === undefined) {
    return { index: 0, term: 0, confState: EMPTY_CONF_STATE, data: NO_BYTES };
  }
  const confState = { ...EMPTY_CONF_STATE, voters, learners };
  return { index, term: 1, confState, data: new TextEncoder().encode(content) };
}

function parseConfChange(directive: Directive): ConfChange {
  const transitions: Readonly<Record<string, ConfChangeTransition>> = {
    auto: "auto",
    implicit: "jointImplicit",
    explicit: "jointExplicit",
  };
  const name = getArgValue(directive, "transition") ?? "auto";
  const transition = transitions[name];
  if (transition === undefined) throw new CommandError(`unknown transition ${name}`);
  const changes = parseChanges(directive.input);
  if (getArgValue(directive, "v1") !== "true") return confChangeV2(changes, transition);
  const [change] = changes;
  if (change === undefined || changes.length > 1 || transition !== "auto") {
    throw new CommandError("v1 conf change can only have one operation and no transition");
  }
  return confChangeV1(change.type, change.nodeId);
}

function parseMessageType(directive: Directive): MessageType | undefined {
  const name = getArgValue(directive, "type");
  if (name === undefined) return undefined;
  const type = Object.values(MessageType).find((each) => formatMessageType(each) === name);
  if (type === undefined) throw new Error(`unknown message type ${name}`);
  return type;
}

function parseNumberArg(directive: Directive, position: number): number {
  const value = Number(directive.args[position]?.key);
  if (!Number.isSafeInteger(value)) throw new Error(`argument ${position + 1} must be a number`);
  return value;
}

function parseIdArg(directive: Directive, key: string): NodeId {
  return BigInt(getArgValue(directive, key) ?? "0");
}

function getFirstMember(group: Group, directive: Directive): Member {
  return group.member(BigInt(parseNumberArg(directive, 0)));
}

/** The members that the command names, without its options. */
function listNamedMembers(group: Group, directive: Directive): Member[] {
  return directive.args.filter((arg) => arg.values.length === 0).map((arg) => group.member(BigInt(arg.key)));
}

function forEach(group: Group, directive: Directive, what: string, act: (member: Member) => void): void {
  const members = listNamedMembers(group, directive);
  for (const member of members) {
    if (members.length === 1) {
      act(member);
      continue;
    }
    group.output.line(`> ${member.id} ${what}`);
    group.output.indented(() => act(member));
  }
}

function printLog(group: Group, { storage }: Member): void {
  const start = storage.firstIndex();
  const end = storage.lastIndex();
  const entries = storage.entries(start, end + 1, Infinity);
  if (end < start) group.output.write(`log is empty: first index=${start}, last index=${end}`);
  else if (typeof entries !== "string") group.output.write(describeEntries(entries));
}

function report(result: keyof typeof REJECTIONS): void {
  const rejection = REJECTIONS[result];
  if (rejection !== undefined) throw new CommandError(rejection);
}

function reportRejection(act: () => void): void {
  try {
    act();
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    throw new CommandError(error.message, { cause: error });
  }
}
