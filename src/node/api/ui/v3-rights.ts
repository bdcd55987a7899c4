/** The key ranges that a v3 user may use, so that the pages offer no more. The API still checks every access. */

import { Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import { decodeKeyRange, type KeyRange } from "#etcd-api/proto/key-range.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import type { V3Node } from "../v3/v3-node.ts";

type Span = Pick<KeyRange, "start" | "end">;

/** The ranges of each list are sorted, and do not overlap. */
export interface V3Rights {
  /** Also true for everybody while auth is disabled. */
  readonly isRoot: boolean;
  readonly readable: readonly Span[];
  /** A form compares the key's revision before it writes, so it needs both permissions. */
  readonly editable: readonly Span[];
}

const EVERYTHING: readonly Span[] = [{ start: "\0", end: undefined }];

/** Reads this member's own state, because the API would need a leader. @throws RpcError userEmpty, authOldRevision */
export function findV3Rights(auth: V3Node["machine"]["auth"], caller: AuthCaller): V3Rights {
  auth.checkUser(caller);
  if (auth.isEnabled && caller.authRevision < auth.revision) throw RPC_ERRORS.authOldRevision;
  if (auth.isAdmin(caller)) return { isRoot: true, readable: EVERYTHING, editable: EVERYTHING };
  // A client certificate may name a user who does not exist.
  const roles = auth.userNames.includes(caller.username) ? auth.getUserRoles(caller.username) : [];
  const permissions = roles.flatMap((role) => auth.getRolePermissions(role));
  const listExcept = (other: Permission_Type): readonly Span[] =>
    merge(
      permissions
        .filter(({ permType }) => permType !== other)
        .map(({ key, rangeEnd }) => decodeKeyRange(key, rangeEnd)),
    );
  const readable = listExcept(Permission_Type.WRITE);
  const editable = listExcept(Permission_Type.READ).flatMap((span) => intersect(readable, span));
  return { isRoot: false, readable, editable };
}

function merge(spans: readonly Span[]): readonly Span[] {
  const merged: Span[] = [];
  for (const span of spans.toSorted((a, b) => (a.start < b.start ? -1 : 1))) {
    const last = merged.at(-1);
    if (last === undefined || isBefore(last.end, span.start)) merged.push(span);
    else if (isBefore(last.end, span.end)) merged[merged.length - 1] = { start: last.start, end: span.end };
  }
  return merged;
}

/** Returns the parts of `spans` that lie within `other`. */
export function intersect(spans: readonly Span[], other: Span): readonly Span[] {
  return spans
    .map(({ start, end }) => ({
      start: start > other.start ? start : other.start,
      end: isBefore(end, other.end) ? end : other.end,
    }))
    .filter(({ start, end }) => isBefore(start, end));
}

/** An undefined end comes after every key. */
function isBefore(a: string | undefined, b: string | undefined): boolean {
  return a !== undefined && (b === undefined || a < b);
}
