/** Why a member could not serve a request. Each API maps the reason to its own error. Messages are etcd's. */

export type ApiErrorReason =
  | "timeout"
  | "stopped"
  | "noLeader"
  | "leaderChanged"
  | "tooLarge"
  | "tooManyRequests"
  | "notEnoughStarted"
  | "unhealthy"
  | "idExists"
  | "idNotFound"
  | "idRemoved"
  | "peerUrlExists"
  | "tooManyLearners"
  | "notLearner"
  | "learnerNotReady"
  | "notPermitted"
  | "endsMembers"
  | "noBcrypt"
  | "raft";

export class ApiError extends Error {
  readonly reason: ApiErrorReason;
  constructor(reason: ApiErrorReason, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "ApiError";
    this.reason = reason;
  }
}
