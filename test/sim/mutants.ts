/** Plausible bugs, each a text replacement in one source file. The simulators must find every one of them. */

export interface Mutant {
  readonly name: string;
  /** Relative to src. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly text: string;
  readonly replacement: string;
  /** Further replacements, for a bug that spans files. */
  readonly also?: readonly Pick<Mutant, "file" | "text" | "replacement">[];
  /** The bug must be found within this many seeds. */
  readonly seedsMax: number;
}

export const MUTANTS: readonly Mutant[] = [
  {
    name: "votes count twice",
    file: "raft/quorum.ts",
    text: "else if (answer) granted++;",
    replacement: "else if (answer) granted += 2;",
    seedsMax: 500,
  },
  {
    name: "half of the voters are a majority",
    file: "raft/quorum.ts",
    text: "if (support >= needed) committed = index;",
    replacement: "if (support >= needed - 1) committed = index;",
    seedsMax: 500,
  },
  {
    name: "entries of an earlier term are committed by count (paper, figure 8)",
    file: "raft/log.ts",
    text: "if (index <= this.committed || !this.matchTerm(term, index)) return false;",
    replacement: "if (index <= this.committed || term === 0) return false;",
    seedsMax: 500,
  },
  {
    name: "a vote is not part of the hard state",
    file: "raft/raw-node.ts",
    text: "return term !== hardState.term || vote !== hardState.vote || log.committed !== hardState.commit;",
    replacement: "return term !== hardState.term || (vote === NONE && log.committed !== hardState.commit);",
    seedsMax: 500,
  },
  {
    name: "votes are sent before they are stored",
    file: "raft/election.ts",
    text: "raft.messagesAfterAppend.push(message(responseType(m.type), raft.id, m.from, term, { reject: !granted }));",
    replacement:
      "raft.messages.push(message(responseType(m.type), raft.id, m.from, term, { reject: !granted }));",
    seedsMax: 500,
  },
  {
    name: "appends are acknowledged before they are stored",
    file: "raft/raft.ts",
    text: "this.messagesAfterAppend.push(message(MessageType.appResp, this.id, to, this.term, fields));",
    replacement:
      "(to === this.id ? this.messagesAfterAppend : this.messages).push(message(MessageType.appResp, this.id, to, this.term, fields));",
    seedsMax: 1000,
  },
  {
    name: "a leader counts itself before it has stored",
    file: "raft/leader.ts",
    text: "raft.acknowledge(raft.id, { index: raft.log.append(entries) });",
    replacement: "raft.tracker.progress(raft.id)?.acknowledge(raft.log.append(entries));",
    seedsMax: 1000,
  },
  {
    name: "reads need no quorum",
    file: "raft/reads.ts",
    text: "|| isOnlyVoter(raft)) {",
    replacement: "|| isOnlyVoter(raft) || raft.id > 0n) {",
    seedsMax: 500,
  },
  {
    name: "reads are served before the first commit of a term",
    file: "raft/reads.ts",
    text: "if (raft.hasCommittedInTerm()) start(raft, [request]);",
    replacement: "if (raft.term > 0) start(raft, [request]);",
    seedsMax: 1000,
  },
  {
    name: "the only voter answers reads for whoever leads, though it is another",
    file: "raft/reads.ts",
    text: "return raft.tracker.isSingleton() && raft.tracker.voters[0]?.id === raft.id;",
    replacement: "return raft.tracker.isSingleton();",
    seedsMax: 10_000,
  },
  {
    name: "one answer to a heartbeat confirms a read",
    file: "raft/read-only.ts",
    text: "jointCommitted(config.voters, config.votersOutgoing, (id) => this.#acks.get(id))",
    replacement:
      "jointCommitted([0n], [], () => Math.max(0, ...this.#acks.values()) + 0 * config.voters.length)",
    seedsMax: 5000,
  },
  {
    name: "an append is taken whatever stands before it",
    file: "raft/log.ts",
    text: "if (!this.matchTerm(prevTerm, prevIndex)) return undefined;",
    replacement: "if (prevIndex > this.lastIndex() || prevTerm < 0) return undefined;",
    seedsMax: 1000,
  },
  {
    name: "entries that differ are left as they are",
    file: "raft/log.ts",
    text: "if (this.matchTerm(term, index)) continue;",
    replacement: "if (this.matchTerm(term, index) || index <= this.lastIndex()) continue;",
    seedsMax: 500,
  },
  {
    name: "an old append cuts the log (paper, 5.3: only if an entry conflicts)",
    file: "raft/log.ts",
    text: "const conflict = this.findConflict(entries);",
    replacement: "const conflict = this.findConflict(entries) || (entries[0]?.index ?? 0);",
    seedsMax: 1000,
  },
  {
    name: "heartbeats carry the leader's commit index, past the match",
    file: "raft/heartbeat.ts",
    text: "const commit = Math.min(member.match, raft.log.committed);",
    replacement: "const commit = raft.log.committed;",
    seedsMax: 500,
  },
  {
    name: "votes go to logs that are out of date",
    file: "raft/election.ts",
    text: "const granted = canVote && raft.log.isUpToDate(m.logTerm, m.index);",
    replacement: "const granted = canVote;",
    seedsMax: 500,
  },
  {
    name: "the longer log wins, whatever its last term",
    file: "raft/log.ts",
    text: "return term > ours || (term === ours && index >= this.lastIndex());",
    replacement: "return index >= this.lastIndex() && ours + term >= 0;",
    seedsMax: 2000,
  },
  {
    name: "a second vote in the same term",
    file: "raft/election.ts",
    text: "(raft.vote === NONE && raft.leader === NONE) ||",
    replacement: "raft.leader === NONE ||",
    seedsMax: 500,
  },
  {
    name: "the stored vote is forgotten in a restart",
    file: "raft/raft.ts",
    text: "this.vote = state.vote;",
    replacement: "this.vote = NONE;",
    seedsMax: 2000,
  },
  {
    name: "a joint commit needs the incoming half only",
    file: "raft/quorum.ts",
    text: "return Math.min(majorityCommitted(incoming, acked), majorityCommitted(outgoing, acked));",
    replacement: "return Math.min(majorityCommitted(incoming, acked), outgoing.length + Infinity);",
    seedsMax: 500,
  },
  {
    name: "a joint election needs the incoming half only",
    file: "raft/quorum.ts",
    text: "const second = majorityVote(outgoing, vote);",
    replacement: "const second = majorityVote(outgoing.slice(0, 0), vote);",
    seedsMax: 2000,
  },
  {
    name: "the joint configuration is left as soon as it is entered",
    file: "raft/confchange.ts",
    text: "draft.apply(changes);\n  return draft.result(autoLeave);",
    replacement: "draft.apply(changes);\n  return leaveJoint(draft.result(autoLeave).config);",
    seedsMax: 200,
  },
  {
    name: "learners vote on commits",
    file: "raft/confchange.ts",
    text: 'case "addLearnerNode":\n          this.#makeLearner(nodeId);',
    replacement: 'case "addLearnerNode":\n          this.#makeVoter(nodeId);',
    seedsMax: 200,
  },
  {
    name: "a snapshot leaves the log it replaces",
    file: "raft/unstable.ts",
    text: "this.offsetInProgress = this.offset;\n    this.#entries = [];\n    this.snapshot = snapshot;",
    replacement: "this.offsetInProgress = this.offset;\n    this.snapshot = snapshot;",
    seedsMax: 2000,
  },
  {
    name: "a change is applied on top of a snapshot that has it",
    file: "raft/raft.ts",
    text: "if (this.log.hasSnapshotPending()) return this.tracker.config;",
    replacement: "",
    seedsMax: 20_000,
  },
  {
    name: "entries that replace some being written are never written",
    file: "raft/unstable.ts",
    text: "this.offsetInProgress = Math.min(this.offsetInProgress, from);",
    replacement: "this.offsetInProgress = Math.max(this.offsetInProgress, this.offset);",
    seedsMax: 500,
  },
  {
    name: "a refused append counts as taken",
    file: "raft/replication.ts",
    text: "if (m.reject) {",
    replacement: "if (m.reject && m.index < 0) {",
    seedsMax: 500,
  },
  {
    name: "a transfer that fails never times out",
    file: "raft/raft.ts",
    text: "// A transfer that took an election timeout has failed.\n      this.transferee = NONE;",
    replacement: "",
    seedsMax: 1000,
  },
  {
    name: "a refused probe is not repeated further back",
    file: "raft/progress.ts",
    text: "this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);",
    replacement: "this.next = Math.max(rejected + 1, this.match + 1 + 0 * hint);",
    seedsMax: 500,
  },
  {
    name: "a leader of an older term is still believed",
    file: "raft/raft.ts",
    text: "} else if (m.term !== 0 && m.term < this.term) {",
    replacement: "} else if (m.term !== 0 && m.term < this.term && m.type !== MessageType.app) {",
    seedsMax: 1000,
  },
];

/** For the simulator of whole nodes. */
export const NODE_MUTANTS: readonly Mutant[] = [
  {
    name: "a new leader gives leases half of what they have left",
    file: "node/state/lease/lessor.ts",
    text: "lease.expiry = now + extendMs + lease.secondsLeft * SECOND;",
    replacement: "lease.expiry = now + (lease.secondsLeft * SECOND) / 2;",
    seedsMax: 100,
  },
  {
    name: "a lease is renewed whose age is written down",
    file: "node/state/lease/lessor.ts",
    text: "if (lease.remainingTtl > 0 || lease.inFlight !== undefined) {",
    replacement: "if (lease.remainingTtl < 0) {",
    seedsMax: 300,
  },
  {
    name: "a lease that has expired is offered once",
    file: "node/state/lease/lessor.ts",
    text: "this.#schedule(lease, now + this.#options.retryMs);",
    replacement: "this.#queue.remove(lease);",
    seedsMax: 300,
  },
  {
    name: "keys are not attached to their leases after a restart",
    file: "node/state/mvcc/key-space.ts",
    text: "if (leases.exists(lease)) leases.attach(lease, key);",
    replacement: "if (!leases.exists(lease)) leases.attach(lease, key);",
    seedsMax: 100,
  },
  {
    name: "what a user may do is remembered forever",
    file: "node/state/auth/auth-store.ts",
    text: "    this.#permitted.clear();\n",
    replacement: "",
    seedsMax: 100,
  },
  {
    name: "permissions are looked at before a proposal only",
    file: "node/state/v3-machine.ts",
    text: "    checkApplied(this, caller, command, entry.hasOldMembers);\n",
    replacement: "",
    seedsMax: 300,
  },
];

export const REGISTRY_MUTANTS: readonly Mutant[] = [
  {
    name: "registry: an index is taken from the store's revision at decision time",
    file: "discovery/registry/etcd/token-writer.ts",
    text: "record?.index ?? floor?.index ?? BASE_INDEX",
    replacement: "Math.max(record?.index ?? floor?.index ?? BASE_INDEX, base.revision)",
    also: [
      {
        file: "discovery/registry/etcd/etcd-registry.ts",
        text: "index: record?.index ?? BASE_INDEX",
        replacement: "index: Math.max(record?.index ?? BASE_INDEX, version.revision)",
      },
    ],
    seedsMax: 300,
  },
  {
    name: "registry: an incomplete token is read from the cache",
    file: "discovery/registry/etcd/etcd-registry.ts",
    text: 'freshness === "watched" && cached !== undefined',
    replacement: 'cached !== undefined && (freshness === "watched" || !isSealed(cached.record.state))',
    seedsMax: 300,
  },
  {
    name: "registry: a retry registers twice",
    file: "discovery/registry/etcd/token-swapper.ts",
    text: "writes.includes(write) === true)",
    replacement: 'writes.includes(write) && (succeeded || clusterIn(base.record)?.kind !== "minted"))',
    seedsMax: 300,
  },
  {
    name: "registry: a domain is claimed without a comparison",
    file: "discovery/registry/etcd/token-swapper.ts",
    text: "if (claim !== undefined) compare.push",
    replacement: "if (false) compare.push",
    seedsMax: 300,
  },
  {
    name: "registry: a forgotten token starts its indexes again",
    file: "discovery/registry/etcd/sweep.ts",
    text: "Math.max(meta.indexFloor, ...indexes)",
    replacement: "meta.indexFloor",
    seedsMax: 300,
  },
  {
    name: "registry: a silent watch is kept",
    file: "discovery/registry/etcd/change-feed.ts",
    text: "if (updated <= this.#revision)",
    replacement: "if (true)",
    seedsMax: 300,
  },
  {
    name: "registry: polls are not reread after a compaction",
    file: "discovery/registry/etcd/etcd-registry.ts",
    text: "this.listeners.reset();",
    replacement: "",
    seedsMax: 300,
  },
  {
    name: "registry: a response counts as delivered before it is sent",
    file: "discovery/registry/etcd/store-registration.ts",
    text: "lost === undefined ? states : [lost]",
    replacement: "states",
    seedsMax: 300,
  },
];

export const JOIN_MUTANTS: readonly Mutant[] = [
  {
    name: "join: a paused member is dead",
    file: "node/replace/liveness.ts",
    text: "now.listening.has(id)",
    replacement: "false",
    seedsMax: 500,
  },
  {
    name: "join: only the newcomer's own view counts",
    file: "node/replace/liveness.ts",
    text: "return earlier === undefined ? []",
    replacement: "return true ? []",
    seedsMax: 500,
  },
  {
    name: "join: followers prove silence",
    file: "node/replace/liveness.ts",
    text: "  if (leader === undefined)\n",
    replacement: "  if (false)\n",
    seedsMax: 500,
  },
  {
    name: "join: silence counts without a quorum",
    file: "node/replace/replacement.ts",
    text: "this.#seen = undefined;",
    replacement: "",
    seedsMax: 500,
  },
  {
    name: "join: a survey is used after a pause",
    file: "node/replace/replacement.ts",
    text: "if (leftMs > 0)",
    replacement: "if (true)",
    seedsMax: 500,
  },
  {
    name: "join: a member starts although its addition was late",
    file: "node/replace/replacement.ts",
    text: 'await lock.write(recordOf("promote", self, seen));',
    replacement:
      'await lock.write(recordOf("promote", self, seen)).catch((error) => { if (!error.code) throw error; });',
    seedsMax: 500,
  },
  {
    name: "join: a restart is a death",
    file: "node/replace/decide-join.ts",
    text: ">= neededMs",
    replacement: ">= 0",
    seedsMax: 500,
  },
  {
    name: "join: a dead learner is promoted",
    file: "node/replace/decide-join.ts",
    text: " || !answering.has(member.id)",
    replacement: "",
    seedsMax: 500,
  },
  {
    name: "join: a learner does not block other newcomers",
    file: "node/replace/decide-join.ts",
    text: "if (learner !== undefined)",
    replacement: "if (learner !== undefined && !isAlive(learner))",
    seedsMax: 500,
  },
  {
    name: "join: an abandoned learner stays",
    file: "node/replace/decide-join.ts",
    text: "isAlive(learner) ?",
    replacement: "true ?",
    seedsMax: 500,
  },
  {
    name: "join: a second dead member blocks the addition",
    file: "node/replace/decide-join.ts",
    text: " && !isAddRefused",
    replacement: "",
    seedsMax: 500,
  },
  {
    name: "join: a learner with other keys is promoted",
    file: "node/replace/replacement.ts",
    text: "member.id !== this.#comparedId",
    replacement: "false",
    seedsMax: 500,
  },
  {
    name: "join: a machine that always fails keeps the place",
    file: "node/replace/replacement.ts",
    text: "YIELD_MS = 5000",
    replacement: "YIELD_MS = 0",
    seedsMax: 500,
  },
  {
    name: "join: damaged data is moved without a quorum",
    file: "node/replace/restart/decide-restart.ts",
    text: "seen !== undefined || !self.rejoin",
    replacement: "true",
    seedsMax: 500,
  },
  {
    name: "join: a member waits for the quorum that needs it",
    file: "node/replace/restart/decide-restart.ts",
    text: "if (seen === undefined) return START;",
    replacement: 'if (seen === undefined) return { type: "wait", reason: "" };',
    seedsMax: 500,
  },
  {
    name: "join: one peer's list proves a removal",
    file: "node/replace/restart/restart.ts",
    text: "const first = await this.#observe();",
    replacement:
      'if (own === undefined) return { type: "moveAside", reason: "" };\nconst first = await this.#observe();',
    seedsMax: 500,
  },
  {
    name: "join: a wrong join URL takes a running cluster's member",
    file: "node/replace/restart/restart.ts",
    text: "members !== undefined || ",
    replacement: "",
    seedsMax: 500,
  },
  {
    name: "join: a copy of a running member starts",
    file: "node/replace/restart/decide-restart.ts",
    text: 'seen.liveness.get(own.id)?.type === "alive"',
    replacement: "false",
    seedsMax: 500,
  },
  {
    name: "join: two copies of a stopped member start together",
    file: "node/replace/restart/restart.ts",
    text: "isDry ? undefined : await this.#claim()",
    replacement: "undefined",
    seedsMax: 500,
  },
  {
    name: "join: a cluster shrinks to its token's size",
    file: "node/replace/decide-join.ts",
    text: "seen.record?.voters ?? 0",
    replacement: "0",
    seedsMax: 500,
  },
];
