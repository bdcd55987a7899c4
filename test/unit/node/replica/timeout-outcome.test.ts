/** etcd `server/etcdserver/server.go`, parseProposeCtxErr: the message of a timeout. */
import { expect, test } from "vitest";
import type { Member } from "#etcd-api/peers/member.ts";
import { buildTimeoutOutcome, type TimeoutContext } from "#node/replica/timeout-outcome.ts";

const member = (id: bigint): Member => ({ id, peerUrls: [], isLearner: false, name: "", clientUrls: [] });
const STARTED = 10_000;

interface Row {
  readonly what: string;
  readonly leader: bigint;
  readonly electedAt?: number;
  /** The time since which each member has been connected, by ID. */
  readonly since?: Readonly<Record<string, number>>;
  readonly size?: number;
  readonly says: string;
}

const LOST = ", possibly due to connection lost";
const LEADER = ", possibly due to previous leader failure";

const ROWS: readonly Row[] = [
  { what: "there is no leader", leader: 0n, says: "" },
  { what: "this member was elected soon after", leader: 1n, electedAt: 11_500, says: LEADER },
  { what: "this member led only briefly after", leader: 0n, electedAt: 11_500, says: LEADER },
  { what: "this member was elected long after", leader: 1n, electedAt: 12_001, since: { 2: 1 }, says: "" },
  { what: "another member was elected", leader: 2n, since: { 2: 1 }, says: "" },
  { what: "the leader cannot be reached", leader: 2n, says: LOST },
  { what: "the leader reconnected", leader: 2n, since: { 2: 10_001 }, says: LOST },
  { what: "this leader has its quorum", leader: 1n, electedAt: 1, since: { 3: 1 }, says: "" },
  { what: "this leader has no quorum", leader: 1n, electedAt: 1, says: LOST },
  { what: "this leader reaches only 2 of 4", leader: 1n, electedAt: 1, since: { 2: 1 }, size: 4, says: LOST },
  { what: "this leader is alone", leader: 1n, electedAt: 1, size: 1, says: "" },
];

test.each(ROWS)(
  "a request's timeout has etcd's message when $what",
  ({ leader, electedAt, since = {}, size = 3, says }) => {
    const circumstances: TimeoutContext = {
      memberId: 1n,
      leader,
      electedAt,
      electionMs: 1_000,
      members: Array.from({ length: size }, (_, at) => member(BigInt(at + 1))),
      connections: { activeSince: (id) => since[String(id)], snapshotsInFlight: 0 },
    };
    expect(buildTimeoutOutcome(STARTED, circumstances)).toEqual({
      type: "failed",
      reason: "timeout",
      message: `etcdserver: request timed out${says}`,
    });
  },
);
