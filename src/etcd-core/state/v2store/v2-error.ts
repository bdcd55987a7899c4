/** The errors of the v2 API, with etcd's codes. Source: etcd `server/etcdserver/api/v2error/error.go`. Pure. */

export const V2_ERRORS = {
  keyNotFound: { code: 100, message: "Key not found", status: 404 },
  compareFailed: { code: 101, message: "Compare failed", status: 412 },
  notFile: { code: 102, message: "Not a file", status: 403 },
  notDirectory: { code: 104, message: "Not a directory", status: 400 },
  nodeExist: { code: 105, message: "Key already exists", status: 412 },
  rootReadOnly: { code: 107, message: "Root is read only", status: 400 },
  directoryNotEmpty: { code: 108, message: "Directory not empty", status: 403 },
  unauthorized: { code: 110, message: "The request requires user authentication", status: 401 },
  prevValueRequired: { code: 201, message: "PrevValue is Required in POST form", status: 400 },
  ttlNotANumber: { code: 202, message: "The given TTL in POST form is not a number", status: 400 },
  indexNotANumber: { code: 203, message: "The given index in POST form is not a number", status: 400 },
  invalidField: { code: 209, message: "Invalid field", status: 400 },
  invalidForm: { code: 210, message: "Invalid POST form", status: 400 },
  refreshValue: { code: 211, message: "Value provided on refresh", status: 400 },
  refreshTtlRequired: { code: 212, message: "A TTL must be provided on refresh", status: 400 },
  raftInternal: { code: 300, message: "Raft Internal Error", status: 500 },
  eventIndexCleared: {
    code: 401,
    message: "The event in requested index is outdated and cleared",
    status: 400,
  },
} as const;
export type V2ErrorName = keyof typeof V2_ERRORS;

/** An error is returned rather than thrown, because it is an ordinary, deterministic result on the hot path. */
export class V2Error {
  readonly name: V2ErrorName;
  /** Usually the full path in the store. The JSON omits an empty cause. */
  readonly cause: string;
  /** The store's index at the time, or 0 if the request never reached the store. */
  readonly index: number;

  constructor(name: V2ErrorName, cause: string, index: number) {
    this.name = name;
    this.cause = cause;
    this.index = index;
  }
}
