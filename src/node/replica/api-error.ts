/** Why a member could not serve a request; both of its APIs map these reasons to their own errors. */

/** Why something could not be done, by what the API has to tell apart; `message` has etcd's exact text. */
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
  | "raft";

export class ApiError extends Error {
  readonly reason: ApiErrorReason;
  constructor(reason: ApiErrorReason, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "ApiError";
    this.reason = reason;
  }
}
