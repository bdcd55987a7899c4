import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { classifyClientFailure } from "../member/classify-failure.ts";
import { explainAccessFailure } from "../rules/membership/explain-access-failure.ts";

const DENIALS = [
  "authFailed",
  "userEmpty",
  "permissionDenied",
  "noPasswordUser",
  "maintenanceUserEmpty",
  "maintenancePermissionDenied",
] as const;

/**
 * Awaits a call to a member, and converts its `EtcdError` to one of the errors of `RunningCluster`.
 * @param problem The start of the error message. If it is undefined, the message is derived from the failure.
 */
export async function withClusterErrors<T>(problem: string | undefined, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (cause) {
    if (!(cause instanceof EtcdError)) throw cause;
    if (DENIALS.some((name) => cause.is(name))) {
      const advice =
        "set ETCDCTL_USER and ETCDCTL_PASSWORD, or ETCDCTL_CERT and ETCDCTL_KEY, for a user with the root role";
      throw new RefusedError("join_denied", `the cluster denies access to its member API: ${cause.message}`, {
        advice,
        cause,
      });
    }
    if (problem === undefined) throw explainAccessFailure([classifyClientFailure(cause)], { cause });
    const code = cause.is("unhealthy") || cause.is("notEnoughStarted") ? "unhealthy" : "unavailable";
    throw new EnvironmentError(code, `${problem}: ${cause.message}`, { cause });
  }
}
