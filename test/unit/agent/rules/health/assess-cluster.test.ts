import { describe, expect, it } from "vitest";
import { assessCluster, type ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import type { TokenHints } from "#agent/rules/health/cluster-status.ts";
import type { Lineage } from "#agent/rules/lineage.ts";
import type { DataStatus, MemberStatus } from "#agent/rules/machine-status.ts";
import type { AnsweringMachine, ConnectionFailure, PeerProbeResult } from "#agent/rules/machine-survey.ts";
import type { OpenAttempt } from "#agent/rules/recovery/attempt.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { RefusedError } from "#lib/errors.ts";

const NOW = 1_000_000;
const REFUSED: ConnectionFailure = { type: "refused", text: "connection refused" };
const EXPIRED: ConnectionFailure = { type: "certificate", text: "its certificate has expired" };
const RUNS: PeerProbeResult = { type: "member", clusterId: "c1" };
const MEMBERS = [1, 2, 3].map((n) => listMember(n));
const REPORT = { clusterId: "c1", members: MEMBERS };
const WAITING = { member: undefined, activity: { type: "waiting", reason: "for a vacancy" } } as const;
const SPARE = { ...WAITING, data: undefined };
const LEADERLESS = { member: { role: "no-leader" } } as const;
const ATTEMPT: OpenAttempt = {
  id: "1",
  generation: 2,
  clusterId: "c2",
  chosen: listMember(1),
  replaces: ["c1"],
  command: "restore --time latest",
  isOwn: false,
};
const FROZEN = { member: undefined, activity: { type: "frozen" }, attempts: [ATTEMPT] } as const;
const LINEAGE: Lineage = {
  clusterId: "c2",
  members: [listMember(1)],
  generation: 2,
  size: 3,
  leftIds: [],
  replaces: [
    {
      clusterId: "c1",
      generation: 1,
      contacts: [],
      lastEntry: { term: 1, index: 1 },
      revision: 1,
      isFinal: false,
    },
  ],
};
const RECOVERED = { clusterId: "c2", members: LINEAGE.members, generation: 2 };

function listMember(n: number, more: Partial<ReportedMember> = {}): ReportedMember {
  return {
    id: `a${n}`,
    name: `m${n}`,
    peerUrls: [`http://10.0.0.${n}:2380`],
    clientUrls: [],
    isLearner: false,
    ...more,
  };
}

function createData(n: number, more: Partial<DataStatus>): DataStatus {
  return {
    ...REPORT,
    memberId: `a${n}`,
    path: "/data",
    state: "intact",
    generation: 1,
    hasLostWrites: false,
    ...more,
  };
}

/** Builds the status of machine `n`. By default, machine 1 leads a healthy cluster of three. */
function answer(
  n: number,
  more: Partial<AnsweringMachine> = {},
  data: Partial<DataStatus> = {},
): AnsweringMachine {
  return {
    ...listMember(n),
    agentPort: 2384,
    address: "/data/agent/agent.sock",
    instance: String(n),
    run: "1",
    exitsToRestart: false,
    settings: {},
    activity: { type: "running" },
    data: createData(n, data),
    member: { role: n === 1 ? "leader" : "follower", version: "3.5.21", dbBytes: 1000, appliedIndex: 100 },
    aside: [],
    faults: [],
    contacts: [],
    attempts: [],
    aborted: [],
    attemptedGeneration: 0,
    size: 3,
    takesBackups: false,
    version: "0.4.0",
    freeBytes: 1e9,
    time: NOW,
    clockAheadMs: 0,
    ...more,
  };
}

/**
 * Evaluates the cluster. If machine 3 is missing, `agent` and `peer` say how its two ports behave. Other missing
 * machines refuse connections.
 */
function evaluate(
  machines: readonly AnsweringMachine[],
  more: TokenHints & { agent?: ConnectionFailure; peer?: PeerProbeResult } = {},
): ClusterVerdict {
  const missing = [3, 2, 1].filter((n) => !machines.some(({ instance }) => instance === String(n)));
  const failures = new Map(missing.map((n) => [`10.0.0.${n}:2384`, (n === 3 && more.agent) || REFUSED]));
  const peers = new Map(missing.map((n) => [`http://10.0.0.${n}:2380`, (n === 3 && more.peer) || REFUSED]));
  return assessCluster({ machines, failures, peers }, more);
}

const TWO = [answer(1), answer(2)];
const THREE = [...TWO, answer(3)];
const evaluateThird = (more: Partial<AnsweringMachine>, data?: Partial<DataStatus>) =>
  evaluate([...TWO, answer(3, more, data)]);
const listCodes = ({ findings }: ClusterVerdict) =>
  findings.map(({ code, machines }) => [code, ...machines].join(" "));
const listStates = ({ rows }: ClusterVerdict) => rows.map(({ role, health }) => `${role} ${health}`);
const readFirst = ({ findings: [first] }: ClusterVerdict) =>
  `${first?.code}: ${first?.problem}; ${first?.advice}`;

describe("the table of a cluster's status", () => {
  it("shows a healthy cluster and its spare, in the natural order of their names", () => {
    const verdict = evaluate([answer(10, { ...SPARE, agentPort: undefined }), ...THREE]);
    expect(verdict).toMatchObject({ state: "healthy", clusterId: "c1", size: 3, findings: [] });
    expect(listStates(verdict)).toEqual([
      "leader healthy",
      "follower healthy",
      "follower healthy",
      "none waiting",
    ]);
    expect(verdict.rows[0]).toMatchObject({
      name: "m1",
      address: "10.0.0.1:2384",
      memberId: "a1",
      version: "3.5.21",
      agentVersion: "0.4.0",
      dbBytes: 1000,
    });
    expect(verdict.rows[3]).toMatchObject({
      address: "/data/agent/agent.sock",
      waitingFor: "for a vacancy",
      lag: undefined,
    });
  });

  it.for([
    ["has failed its read", { serves: false }, { serves: true }],
    ["is behind the new one, and no agent can try a read", {}, {}],
  ] as const)("shows a former leader as stuck if it %s", ([, hung, leading]) => {
    const verdict = evaluate([
      answer(1, { member: { role: "leader", appliedIndex: 90, ...hung } }),
      answer(2, { member: { role: "leader", appliedIndex: 100, ...leading } }),
      answer(3),
    ]);
    expect(listStates(verdict)).toEqual(["voter stuck", "leader healthy", "follower healthy"]);
    expect([verdict.state, ...listCodes(verdict)]).toEqual(["degraded", "member_stuck m1"]);
  });

  it("shows the smallest lag of continuous backup, and warns of a large one with its reason", () => {
    const lagging = (lagMs: number) => ({
      takesBackups: true,
      pieces: { intervalMs: 10_000, lagMs, problem: "denied" },
    });
    const verdict = evaluate([answer(1, lagging(190_000)), answer(2, lagging(190_001)), answer(3)]);
    expect(verdict).toMatchObject({
      state: "healthy",
      backupLagMs: 190_000,
      findings: [
        { code: "backup_lagging", problem: "m2 has no backup of the last 3 minutes of writes: denied" },
      ],
    });
  });

  it("shows a spare's countdown, and the newest backup that anybody knows of", () => {
    const activity = { type: "waiting", reason: "member m3 (a3) is silent", leftMs: 9000 } as const;
    const backup = { lastAt: 700, dueAt: NOW, intervalMs: NOW };
    const machines = [
      answer(1, { backup, takesBackups: true }),
      answer(2),
      answer(4, { ...SPARE, activity }),
    ];
    const verdict = evaluate(machines, { report: { ...REPORT, lastBackup: 500 } });
    expect([verdict.lastBackup, verdict.rows[3]?.replacesInMs]).toEqual([700, 9000]);
    expect(readFirst(verdict)).toContain("m4 replaces it in 9s");
  });

  it("measures a member's lag against the leader", () => {
    const lags = [93, 105, undefined].map((appliedIndex) =>
      evaluateThird({ member: { role: "follower", appliedIndex } }).rows.map(({ lag }) => lag),
    );
    expect(lags).toEqual([
      [0, 0, 7],
      [0, 0, 0],
      [0, 0, undefined],
    ]);
    expect(
      evaluate([answer(1, { member: { role: "no-leader", appliedIndex: 5 } })]).rows[0]?.lag,
    ).toBeUndefined();
    expect(evaluate([...THREE, answer(4)]).rows[3]?.lag).toBeUndefined();
  });

  it("believes the member list of the best-informed machine", () => {
    const stale = { members: [...MEMBERS, listMember(9)] };
    const running = (appliedIndex: number) => ({ member: { role: "no-leader", appliedIndex } }) as const;
    for (const machines of [
      [answer(1, { member: { role: "leader", cluster: REPORT } }, stale)],
      [answer(2, {}, stale), answer(1)],
      [answer(1, running(200), stale), answer(2)],
      [answer(1, WAITING, { ...stale, state: "damaged" }), answer(2, WAITING)],
      [answer(1, WAITING, stale), answer(2, WAITING, { generation: 2 })],
      [answer(1, running(1), stale), answer(2, running(2))],
      [answer(1, WAITING, { members: [] }), answer(2, WAITING)],
    ])
      expect(evaluate(machines, { report: { ...REPORT, ...stale } }).rows.map(({ name }) => name)).toEqual([
        "m1",
        "m2",
        "m3",
      ]);
  });

  it("shows a member as starting if it has a leader before its cluster is known", () => {
    expect(listStates(evaluate([answer(1, { data: undefined })]))).toEqual(["none starting"]);
  });

  it("takes the size from the token, unless the token follows another cluster", () => {
    expect(evaluate(THREE, { report: REPORT, size: 5 }).size).toBe(5);
    expect(evaluate(THREE, { report: REPORT }).size).toBe(3);
    expect(evaluate(THREE, { report: RECOVERED, size: 5 }).size).toBe(3);
  });
});

describe("the status of a member that does not answer", () => {
  it.for([
    {
      code: "member_unreachable",
      more: {},
      health: "unreachable",
      text: /agent: connection refused; peer port: connection refused.*new machine/,
    },
    { code: "agent_silent", more: { peer: RUNS }, health: "unknown", text: /peer port: answers/ },
    {
      code: "certificate_rejected",
      more: { agent: EXPIRED, peer: EXPIRED },
      health: "unknown",
      text: /expired.*--peer-cert/,
    },
  ])("can be $code", ({ code, more, health, text }) => {
    const verdict = evaluate(TWO, more);
    expect(verdict.state).toBe("degraded");
    expect(listCodes(verdict)).toEqual([`${code} m3`]);
    expect(readFirst(verdict)).toMatch(text);
    expect(verdict.rows[2]).toEqual({
      name: "m3",
      address: "10.0.0.3:2384",
      memberId: "a3",
      role: "voter",
      health,
    });
  });

  it("names a learner that has never started by its ID", () => {
    const verdict = evaluate([
      answer(1, { size: 1 }, { members: [listMember(1), listMember(4, { name: "", isLearner: true })] }),
    ]);
    expect(listCodes(verdict)).toEqual(["member_unstarted a4"]);
    expect(listStates(verdict)).toEqual(["learner unreachable", "leader healthy"]);
  });

  it("says nothing about the quorum if no agent answers", () => {
    expect(listCodes(evaluate([], { report: REPORT }))).toEqual(["no_answer"]);
    expect(readFirst(evaluate([]))).toMatch(/\(10.0.0.1:2384: connection refused; 10.0.0.2.*--machine/);
    expect(readFirst(evaluate([], { agent: EXPIRED }))).toContain("--peer-cacert");
    const empty = assessCluster({ machines: [], failures: new Map(), peers: new Map() }, {});
    expect(readFirst(empty)).toMatch(/^no_answer: no machine/);
    expect(empty.rows).toEqual([]);
  });
});

describe("the status of a cluster without a leader", () => {
  const alone = answer(1, LEADERLESS);
  const expired = {
    member: { role: "unknown", certificate: { file: "peer.pem", from: 0, until: NOW - 1 } },
  } as const;

  it("advises a recovery, and no replacement, if too few voters can be running", () => {
    const verdict = evaluate([alone]);
    expect(listCodes(verdict)).toEqual(["member_unreachable m2 m3"]);
    expect(readFirst(verdict)).toMatch(/no quorum: m2, m3 are unreachable.*quorate recover/);
    expect(readFirst(verdict)).not.toContain("new machine");
  });

  it.for([
    { what: "a stopped member", machines: [alone, answer(2, WAITING)] },
    {
      what: "members that are all at new addresses",
      machines: [1, 2].map((n) => answer(n, { ...LEADERLESS, peerUrls: [`http://10.0.9.${n}:2380`] })),
    },
    { what: "an empty machine", machines: [alone, answer(2, { ...SPARE, activity: { type: "starting" } })] },
    { what: "a foreign machine with an expired certificate", machines: [alone, answer(4, expired)] },
    {
      what: "a learner beside half of the voters",
      machines: [1, 3].map((n) =>
        answer(n, LEADERLESS, { members: MEMBERS.with(2, listMember(3, { isLearner: true })) }),
      ),
    },
  ])("does not count on $what", ({ machines }) => {
    const verdict = evaluate(machines);
    expect(verdict.state).toBe("down");
    expect(readFirst(verdict)).toMatch(/^(?:member|data)_\w+: the cluster has no quorum: (?:m1, )?m[23]/);
  });

  it("mentions a recovery if enough machines wait, and none has data", () => {
    const verdict = evaluate([1, 2, 3].map((n) => answer(n, SPARE)));
    expect(readFirst(verdict)).toMatch(/^not_formed: .*if the cluster has run before.*quorate recover/);
  });

  it("does not take a starting copy of a disk for the member that serves", () => {
    const members = [listMember(1)];
    const copy = answer(1, { name: "a-copy", instance: "copy", member: { role: "starting" } }, { members });
    expect(evaluate([copy, answer(1, {}, { members })]).state).not.toBe("down");
    const unreadable = answer(1, { member: { role: "unknown" } }, { members });
    expect(evaluate([copy, unreadable]).state).not.toBe("down");
  });

  it("prefers the list of a member that cannot be asked to an older one on a stopped member's disk", () => {
    const cluster = { clusterId: "c1", members: [listMember(3)] };
    const unreadable = answer(3, { member: { role: "unknown", cluster } }, cluster);
    const verdict = evaluate([answer(1, WAITING), answer(2, WAITING), unreadable]);
    expect(verdict.state).toBe("degraded");
    expect(readFirst(verdict)).toMatch(/^quorum_unknown/);
  });

  it("does not count on a learner to bring together voters at new addresses", () => {
    const members = MEMBERS.with(2, listMember(3, { isLearner: true }));
    const moved = [1, 2].map((n) =>
      answer(n, { ...LEADERLESS, peerUrls: [`http://10.0.9.${n}:2380`] }, { members }),
    );
    expect(readFirst(evaluate([...moved, answer(3, LEADERLESS, { members })]))).toMatch(/^member_moved/);
  });

  it("does not wait for an election if members at new addresses lack a majority with the one that has stayed", () => {
    const members = [1, 2, 3, 4, 5].map((n) => listMember(n));
    const moved = [1, 2, 3, 4].map((n) =>
      answer(n, { ...LEADERLESS, peerUrls: [`http://10.0.9.${n}:2380`] }, { members }),
    );
    const verdict = evaluate([...moved, answer(5, LEADERLESS, { members })]);
    expect(readFirst(verdict)).toMatch(/^member_moved: .*m1, m2, m3, m4 have a new address.*quorate recover/);
  });

  it("names the missing voters in natural order, even if another machine has taken an address", () => {
    const members = [10, 2, 1].map((n) => listMember(n));
    const verdict = evaluate([answer(1, LEADERLESS, { members }), answer(10, { ...SPARE, name: "other" })]);
    expect(listCodes(verdict)).toEqual(["member_unreachable m2", "member_unreachable m10"]);
  });

  it("counts a member without its agent only once", () => {
    expect(evaluate([answer(1, WAITING)], { peer: RUNS }).state).toBe("down");
  });

  it("advises no recovery while a majority may run, or while certificates hide the truth", () => {
    const early = {
      member: { role: "unknown", certificate: { file: "peer.pem", from: NOW + 1, until: 9 * NOW } },
    } as const;
    for (const [verdict, state, code] of [
      [evaluate([alone], { peer: RUNS }), "down", "no_quorum"],
      [evaluate([alone, answer(2, LEADERLESS)]), "down", "no_quorum"],
      [
        evaluate([alone, answer(2, { member: undefined, activity: { type: "starting" } })]),
        "down",
        "no_quorum",
      ],
      [
        evaluate([alone, answer(2, { ...LEADERLESS, peerUrls: ["http://10.0.9.2:2380"] })]),
        "down",
        "no_quorum",
      ],
      [
        evaluate([1, 2].map((n) => answer(n, { ...LEADERLESS, peerUrls: listMember(3 - n).peerUrls }))),
        "down",
        "no_quorum",
      ],
      [evaluate([answer(1, early), answer(2, early)]), "degraded", "quorum_unknown"],
      [evaluate([answer(1, expired)], { agent: EXPIRED }), "degraded", "quorum_unknown"],
    ] as const) {
      expect([verdict.state, verdict.findings[0]?.code]).toEqual([state, code]);
      expect(JSON.stringify(verdict)).not.toContain("quorate recover");
    }
  });

  it("a member that runs again has not failed just because its agent cannot read it", () => {
    const failure = { problem: "killed by SIGKILL", advice: "see the log", attempts: 1, forMs: 9000 };
    const fault = { problem: "its certificate has expired", advice: "renew it" };
    const member = { role: "unknown", fault, cluster: REPORT } as const;
    const { state, rows } = evaluate([1, 2, 3].map((n) => answer(n, { member, failure })));
    expect(rows.map(({ health }) => health)).toEqual(["unknown", "unknown", "unknown"]);
    expect(state).not.toBe("down");
  });

  it("shows the members' own error once if all of them have failed, and none of its effects", () => {
    const failure = { problem: "unknown flag -x", advice: "correct it", attempts: 3, forMs: 9000 };
    const faults = [{ kind: "backup", problem: "no member" }] as const;
    const verdict = evaluate([1, 2, 3].map((n) => answer(n, { member: undefined, failure, faults })));
    expect([verdict.state, ...listCodes(verdict)]).toEqual(["down", "member_failed m1 m2 m3"]);
    expect(readFirst(verdict)).toMatch(/unknown flag -x; correct it(?!.*quorate recover)/);
    expect(verdict.rows[0]).toMatchObject({ role: "voter", health: "failed", error: "unknown flag -x" });
  });

  it("is forming, and not down, until its founders first have a quorum", () => {
    expect(evaluate([alone], { size: 3 }).state).toBe("forming");
    expect(evaluate([alone], { size: 3, report: REPORT }).state).toBe("down");
  });

  it("does not advise moving data aside", () => {
    const verdict = evaluate([alone, answer(2, WAITING, { state: "damaged" })]);
    expect(listCodes(verdict)).toContain("data_damaged m2");
    expect(JSON.stringify(verdict)).not.toContain("--rejoin");
  });

  it("counts the machines that a new cluster still needs", () => {
    expect(readFirst(evaluate([answer(1, SPARE)]))).toMatch(/^not_formed.* 2 more machines/);
    expect(readFirst(evaluate([answer(1, SPARE)], { size: 1 }))).toMatch(/^not_formed.*logs/);
  });

  it("does not ask for more machines while a founder that it cannot reach is waiting", () => {
    const announcements = [{ name: "m2", reason: "m2 cannot reach m1" }];
    expect(readFirst(evaluate([answer(1, SPARE)], { size: 2, announcements }))).toMatch(
      /^not_formed.*last said: m2 cannot reach m1.*logs/,
    );
  });
});

describe("the status around a recovery", () => {
  const frozen = [answer(2, FROZEN), answer(3, FROZEN, { state: "damaged" })];
  const recovered = answer(1, { lineage: LINEAGE }, RECOVERED);

  it("shows the step of a running attempt", () => {
    const attempts = [{ ...ATTEMPT, id: "0", command: "other" }, ATTEMPT];
    const verdict = evaluate([
      answer(1, { ...FROZEN, attempts, driving: { id: "1", step: "build" } }),
      ...frozen,
    ]);
    expect(listCodes(verdict)).toEqual(["recovering"]);
    expect(readFirst(verdict)).toMatch(/m1 .*restore --time latest.*build/);
    expect(listStates(verdict)).toEqual(["voter frozen", "voter frozen", "voter frozen"]);
    expect(readFirst(evaluateThird({ driving: { id: "1", step: "check" } }))).toContain("`quorate recover`");
  });

  it("advises repeating the command only if its outcome is unknown", () => {
    expect(readFirst(evaluate([...frozen, answer(4, SPARE)]))).toMatch(
      /^frozen.*stopped m2, m3, and m1.*restore --time latest` again/,
    );
    expect(readFirst(evaluate([recovered, ...frozen]))).toMatch(/^recovering.*reached m2, m3;/);
  });

  it("waits for the old members to join, and not for one that has left", () => {
    const old = (n: number, data = {}) => answer(n, { ...WAITING, lineage: LINEAGE }, data);
    const verdict = evaluate([recovered, old(2), old(3)]);
    expect(listCodes(verdict)).toEqual(["vacancy m2 m3"]);
    expect(readFirst(verdict)).toMatch(/1 of its 3 voters; .*; wait for m2, m3 to/);
    expect(readFirst(evaluate([recovered, answer(2, SPARE), old(3, { state: "left" })]))).toContain(
      "on 1 more machine",
    );
    expect(evaluate([old(2), answer(3, WAITING)], { report: REPORT }).clusterId).toBe("c2");
  });

  it("is degraded until the last learner is a voter", () => {
    const verdict = evaluate([
      answer(1, {}, { members: MEMBERS.with(2, listMember(3, { isLearner: true })) }),
      answer(2),
      answer(3),
    ]);
    expect(readFirst(verdict)).toMatch(/^vacancy.*wait for m3 to/);
    expect(listStates(verdict)[2]).toBe("learner starting");
  });

  it("offers each side of a split", () => {
    const others = [answer(2), answer(3), answer(4, SPARE)];
    const verdict = evaluate([recovered, ...others]);
    expect(listCodes(verdict)).toEqual(["split"]);
    expect(readFirst(verdict)).toMatch(
      /m1 is in cluster c2, and m3 is in cluster c1;.*--from m1` or `quorate recover --from m3`$/,
    );
    expect(listStates(verdict).slice(0, 2)).toEqual(["leader healthy", "none split"]);
    const unusable = [
      answer(5, WAITING, { ...RECOVERED, state: "damaged" }),
      answer(6, WAITING, { clusterId: "c9" }),
    ];
    const stopped = evaluate([{ ...recovered, ...WAITING }, ...others, ...unusable]);
    expect(readFirst(stopped)).toBe(readFirst(verdict));
    expect(listCodes(stopped)).not.toContain("member_starting m1");
  });

  it("says where lost writes are, and never advises deleting a data directory", () => {
    const aside = [
      createData(8, { folder: "aside-1" }),
      createData(9, { folder: "aside-2", path: "/data/aside-2", hasLostWrites: true }),
    ];
    expect(readFirst(evaluateThird({ aside }))).toMatch(
      /^lost_writes.*\/data\/aside-2.*--from m3\/aside-2`.*delete/,
    );
    expect(readFirst(evaluateThird({}, { hasLostWrites: true }))).toMatch(/--from m3`(?!.*delete)/);
  });
});

describe("the status of a machine in a cluster that has a quorum", () => {
  const fault = { problem: "it broke", advice: "mend it" };
  const withCertificate = (from: number, until: number): { member: MemberStatus } => ({
    member: { role: "follower", certificate: { file: "peer.pem", from, until } },
  });

  it.for<[string, Partial<AnsweringMachine>, string, RegExp]>([
    ["member_cut_off", LEADERLESS, "voter stuck", /peer URLs/],
    [
      "member_stuck",
      { member: { role: "starting", serves: false, isAdvancing: false }, activity: { type: "stopping" } },
      "voter stuck",
      /a disk that hangs/,
    ],
    ["member_starting", { member: { role: "starting" } }, "voter starting", /is starting/],
    [
      "member_starting",
      { member: undefined, activity: { type: "starting" } },
      "voter starting",
      /is starting/,
    ],
    ["member_starting", WAITING, "voter starting", /for a vacancy/],
    ["member_starting", { ...WAITING, data: createData(3, { state: "left" }) }, "voter starting", /log/],
    ["health_unknown", { member: { role: "unknown", fault } }, "voter unknown", /it broke; mend it/],
    ["health_unknown", { member: { role: "unknown" } }, "voter unknown", /does not answer/],
    [
      "member_failed",
      {
        member: undefined,
        activity: { type: "failed", reason: "panic" },
        failure: { problem: "panic", attempts: 1, forMs: 0 },
      },
      "voter failed",
      /panic/,
    ],
    ["data_missing", SPARE, "none waiting", /by itself/],
    ["data_missing", { data: undefined }, "none starting", /by itself/],
    [
      "data_damaged",
      { ...WAITING, data: createData(3, { state: "damaged", damage: "bad CRC" }) },
      "voter failed",
      /bad CRC.*--rejoin/,
    ],
    ["cannot_report", { faults: [{ ...fault, kind: "report" }] }, "follower healthy", /it broke; mend it/],
    [
      "backup_failed",
      { faults: [{ problem: "it broke", kind: "backup" }] },
      "follower healthy",
      /it broke; .*quorate backup now.*`quorate restart`/,
    ],
    ["port_closed", { faults: [{ ...fault, kind: "port" }] }, "follower healthy", /it broke/],
    ["certificate_expired", withCertificate(0, NOW - 1), "follower healthy", /peer.pem.*renew/],
    ["certificate_expires_soon", withCertificate(0, NOW), "follower healthy", /1970-01-01 00:16 UTC/],
    ["certificate_not_yet_valid", withCertificate(NOW + 1, 9 * NOW), "follower healthy", /clock/],
  ])("degrades the cluster with %s (case %#)", ([code, more, state, text]) => {
    const verdict = evaluateThird(more);
    expect([verdict.state, ...listCodes(verdict), listStates(verdict)[2]]).toEqual([
      "degraded",
      `${code} m3`,
      state,
    ]);
    expect(readFirst(verdict)).toMatch(text);
    expect(verdict.rows[2]?.waitingFor).not.toBe("panic");
  });

  it.for<[string, Partial<AnsweringMachine>, RegExp]>([
    ["cannot_heal", { faults: [{ ...fault, kind: "healing" }] }, /mend it/],
    ["clock_skew", { clockAheadMs: 60_000 }, / 60.0 s ahead/],
    ["clock_skew", { clockAheadMs: -900_000 }, / 900.0 s behind/],
    ["disk_low", { freeBytes: 128_002_999 }, /128 MB/],
    ["disk_low", { ...WAITING, data: undefined, freeBytes: 0, freeWalBytes: 1e9 }, /data directory/],
    ["member_left", { ...WAITING, data: createData(4, { state: "left" }) }, /stop/],
    ["member_removed", { ...WAITING, data: createData(4, { state: "removed" }) }, /--rejoin/],
    [
      "member_removed",
      { ...WAITING, data: createData(4, { state: "removed" }), rejoins: true },
      /keep the machine running/,
    ],
    [
      "member_removed",
      { ...WAITING, data: createData(4, { state: "removed" }), isUnpromoted: true },
      /tries again by itself; check that the firewall/,
    ],
    ["other_cluster", { ...WAITING, data: createData(3, { clusterId: "c9" }) }, /c9/],
  ])("only warns of %s (case %#)", ([code, more, text]) => {
    const verdict = evaluate([...THREE, answer(4, more)]);
    expect([verdict.state, ...listCodes(verdict)]).toEqual(["healthy", `${code} m4`]);
    expect(readFirst(verdict)).toMatch(text);
  });

  it("says why a machine does not fill a vacancy", () => {
    const pair = { members: MEMBERS.slice(0, 2) };
    const activity = { type: "waiting", reason: "m1 cannot reach port 2380" } as const;
    const verdict = evaluate([answer(1, {}, pair), answer(2, {}, pair), answer(3, { ...SPARE, activity })]);
    expect(readFirst(verdict)).toMatch(
      /m3 is waiting: m1 cannot reach port 2380; .*troubleshoot\/agent-errors/,
    );
  });

  it("points to the firewall while a learner is not promoted", () => {
    const list = { members: [...MEMBERS.slice(0, 2), listMember(3, { isLearner: true })] };
    const verdict = evaluate([1, 2, 3].map((n) => answer(n, {}, list)));
    expect(readFirst(verdict)).toMatch(/wait for m3 to join; if this lasts, check that the firewall/);
  });

  it("ignores the alarms of a machine in another cluster", () => {
    const alarms = [{ member: "a4", type: "NOSPACE" }];
    const foreign = answer(4, { ...LEADERLESS, alarms }, { clusterId: "c9" });
    expect(listCodes(evaluate([foreign, ...THREE]))).toEqual(["other_cluster m4"]);
  });

  it("has no finding just within the limits", () => {
    expect(
      evaluateThird({
        ...withCertificate(NOW, 2 * NOW),
        clockAheadMs: -3000,
        answerMs: 2000,
        freeBytes: 128e6,
      }).findings,
    ).toEqual([]);
  });
});

describe("in a cluster's status, the token", () => {
  it("supplies the alarms of this cluster, and of no other", () => {
    const alarms = [
      { member: "a2", type: "NOSPACE" },
      { member: "a9", type: "CORRUPT" },
    ];
    const health = { time: NOW, by: "a1", hasQuorum: false, members: [], alarms };
    const verdict = evaluate(THREE, { report: { ...REPORT, health } });
    expect(listCodes(verdict)).toEqual(["alarm_nospace m2", "alarm_corrupt member a9"]);
    expect(JSON.stringify(verdict.findings)).toMatch(
      /m2 .*NOSPACE.*quorate status.*member a9 .*CORRUPT.*hashkv/,
    );
    expect(evaluate(THREE, { report: { ...RECOVERED, health } }).findings).toEqual([]);
    // The alarms that the machines report themselves are newer than the token's, and need no service.
    expect(listCodes(evaluate([...TWO, answer(3, { alarms })], {}))).toEqual([
      "alarm_nospace m2",
      "alarm_corrupt member a9",
    ]);
    expect(evaluate([...TWO, answer(3, { alarms: [] })], { report: { ...REPORT, health } }).findings).toEqual(
      [],
    );
  });

  it("supplies the size if no machine answers and its report lists nobody", () => {
    expect(evaluate([], { report: { ...REPORT, members: [] }, size: 5 }).size).toBe(5);
  });

  it("causes only a warning, after the errors, if the service is down", () => {
    const error = new RefusedError("token_unknown", "no such token", { advice: "adopt it" });
    expect(evaluate(THREE, { error })).toMatchObject({
      state: "healthy",
      findings: [{ code: "service_down", advice: "adopt it" }],
    });
    expect(listCodes(evaluate([...TWO, answer(3, LEADERLESS)], { error }))).toEqual([
      "member_cut_off m3",
      "service_down",
    ]);
  });
});
