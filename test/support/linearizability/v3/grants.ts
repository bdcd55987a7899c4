/**
 * An administrator repeatedly grants and revokes a guest's write permission, and a checker verifies the guest's writes.
 * It uses revisions and logical time, not wall clocks. Pure.
 *
 * Each grant has its own role, so a delayed request cannot restore a revoked permission.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { Permission_Type, type PermissionSchema } from "#etcd-api/proto/gen/auth_pb.ts";
import type { V3RequestInits } from "#etcd-api/proto/v3-requests.ts";
import { FIRST_REVISION, type Log } from "./check.ts";
import { encodeText } from "./requests.ts";

/** Each user's password equals the name. */
export const ROOT = "root";
/** A user with access to all keys. */
export const WRITER = "writer";
/** The only user that writes under GUARDED. It may write nowhere else. */
export const GUEST = "guest";
export const GUARDED = "guarded/";

const EVERYTHING = {
  permType: Permission_Type.READWRITE,
  key: encodeText("\0"),
  rangeEnd: encodeText("\0"),
};
const GUARDED_KEYS = {
  ...EVERYTHING,
  key: encodeText(GUARDED),
  rangeEnd: encodeText("guarded0"),
};

type RoleKind =
  | "authUserAdd"
  | "authRoleAdd"
  | "authRoleGrantPermission"
  | "authUserGrantRole"
  | "authUserRevokeRole"
  | "authRoleDelete"
  | "authEnable";

/** The administrator's next action. */
export type Step =
  | { readonly [K in RoleKind]: { readonly type: K; readonly request: V3RequestInits[K] } }[RoleKind]
  /** Read the current revision. */
  | { readonly type: "readRevision" }
  /** Let time pass. */
  | { readonly type: "pause" };

/** `refused` means that an earlier attempt has already succeeded. */
export type StepResult =
  | { readonly type: "done"; readonly revision: number }
  | { readonly type: "refused" }
  | { readonly type: "unknown" };

export interface Grant {
  /** Writes up to this revision belong to earlier grants. */
  readonly after: number;
  /** Writes after this revision belong to later grants. */
  until: number;
  /** The guest certainly has the permission between these two times of the history's clock. */
  given: number;
  taken: number;
}

/** A write of the guest that was rejected. */
export interface Denial {
  readonly called: number;
  readonly returned: number;
}

/** Enables auth first. @param grants Receives each grant. Auth is enabled once the list is not empty. */
export function* administer(clock: () => number, grants: Grant[]): Generator<Step, never, StepResult> {
  for (const name of [ROOT, WRITER, GUEST])
    yield* retryUntilKnown({ type: "authUserAdd", request: { name, password: name } });
  yield* addRole(WRITER, EVERYTHING);
  // The role of root needs no definition.
  for (const name of [ROOT, WRITER])
    yield* retryUntilKnown({ type: "authUserGrantRole", request: { user: name, role: name } });
  yield* retryUntilKnown({ type: "authEnable", request: {} });
  for (let number = 1; ; number++) {
    const role = `grant-${number}`;
    yield* addRole(role, GUARDED_KEYS);
    const grant: Grant = {
      after: yield* readRevision(),
      until: Infinity,
      given: Infinity,
      taken: Infinity,
    };
    grants.push(grant);
    const isOnce = yield* retryUntilKnown({ type: "authUserGrantRole", request: { user: GUEST, role } });
    grant.given = clock();
    yield { type: "pause" };
    grant.taken = clock();
    // A retried grant may be applied again later, so only deleting the role is safe.
    if (isOnce) yield* retryUntilKnown({ type: "authUserRevokeRole", request: { name: GUEST, role } });
    else yield* retryUntilKnown({ type: "authRoleDelete", request: { role } });
    grant.until = yield* readRevision();
    yield { type: "pause" };
  }
}

function* addRole(
  name: string,
  perm: MessageInitShape<typeof PermissionSchema>,
): Generator<Step, void, StepResult> {
  yield* retryUntilKnown({ type: "authRoleAdd", request: { name } });
  yield* retryUntilKnown({ type: "authRoleGrantPermission", request: { name, perm } });
}

/** Retries until the outcome is known. @returns whether one attempt was enough. */
function* retryUntilKnown(step: Step): Generator<Step, boolean, StepResult> {
  for (let attempts = 1; ; attempts++) if ((yield step).type !== "unknown") return attempts === 1;
}

function* readRevision(): Generator<Step, number, StepResult> {
  for (;;) {
    const result = yield { type: "readRevision" };
    if (result.type === "done") return result.revision;
  }
}

/**
 * Checks that the guest wrote only during grants, and was never rejected during one. Returns a description of the
 * violation, if any.
 */
export function checkGrants(
  log: Log,
  grants: readonly Grant[],
  denials: readonly Denial[],
): string | undefined {
  for (const [at, changes] of log.entries()) {
    const revision = at + FIRST_REVISION;
    if (!changes.some(({ key }) => key.startsWith(GUARDED))) continue;
    if (!grants.some(({ after, until }) => after < revision && revision <= until))
      return `the guest wrote revision ${revision} without a right to: ${JSON.stringify(grants)}`;
  }
  const wrong = denials.find(({ called, returned }) =>
    grants.some(({ given, taken }) => given < called && returned < taken),
  );
  return wrong && `the guest was refused at ${JSON.stringify(wrong)}: ${JSON.stringify(grants)}`;
}
