/** Why a membership change is rejected, with etcd's texts, which clients parse. Pure. */

/** Detected by every member when it applies a change (etcd `membership/errors.go`). */
export const CHANGE_REJECTIONS = {
  idRemoved: "membership: ID removed",
  idExists: "membership: ID exists",
  idNotFound: "membership: ID not found",
  peerUrlExists: "membership: peerURL exists",
  notLearner: "membership: can only promote a learner member",
  tooManyLearners: "membership: too many learner members in cluster",
  /** Neither etcd nor quorate proposes a malformed change, but another program could. etcd crashes on it. */
  malformed: "membership: malformed change",
} as const;
export type ChangeRejection = keyof typeof CHANGE_REJECTIONS;

/** Detected before a change is proposed (etcd `etcdserver/errors.go`). */
export const CHECK_REJECTIONS = {
  notEnoughStarted: "etcdserver: re-configuration failed due to not enough started members",
  unhealthy: "etcdserver: unhealthy cluster",
  learnerNotReady: "etcdserver: can only promote a learner member which is in sync with leader",
  idNotFound: "membership: ID not found",
} as const;
export type CheckRejection = keyof typeof CHECK_REJECTIONS;
