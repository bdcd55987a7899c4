/** Why a membership change is refused, with etcd's texts, which clients parse. Pure. */

/** Found when a committed change is applied: every member comes to the same (etcd `membership/errors.go`). */
export const CHANGE_REFUSALS = {
  idRemoved: "membership: ID removed",
  idExists: "membership: ID exists",
  idNotFound: "membership: ID not found",
  peerUrlExists: "membership: peerURL exists",
  notLearner: "membership: can only promote a learner member",
  tooManyLearners: "membership: too many learner members in cluster",
  /** The change does not say what it has to: etcd stops there; nothing but a foreign program makes one. */
  malformed: "membership: malformed change",
} as const;
export type ChangeRefusal = keyof typeof CHANGE_REFUSALS;

/** Found by the member that is asked, before it proposes a change (etcd `etcdserver/errors.go`). */
export const CHECK_REFUSALS = {
  notEnoughStarted: "etcdserver: re-configuration failed due to not enough started members",
  unhealthy: "etcdserver: unhealthy cluster",
  learnerNotReady: "etcdserver: can only promote a learner member which is in sync with leader",
  idNotFound: "membership: ID not found",
} as const;
export type CheckRefusal = keyof typeof CHECK_REFUSALS;
