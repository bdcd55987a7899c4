/**
 * A user who may write at times, and at times may not: what an administrator asks for, one thing after another, and what
 * must come of it. By revisions, so that nothing depends on clocks. Pure.
 *
 * Each season has a role of its own: a request that was thought lost, and is carried out late, gives nothing back.
 */
import { type Permission, PermissionType } from "../../../src/wire/proto/gen/auth.ts";
import { newAuthUserAddRequest } from "../../../src/wire/proto/gen/rpc.ts";
import type { V3Requests } from "../../../src/wire/proto/v3-requests.ts";
import { FIRST_REVISION, type Log } from "./check.ts";
import { bytesOf } from "./requests.ts";

/** Names are passwords, too. */
export const ROOT = "root";
/** Who may do everything with keys. */
export const CLERK = "clerk";
/** Who may write only there, and only in a season; nobody else writes there. */
export const GUEST = "guest";
export const GUARDED = "guarded/";

const EVERYTHING: Permission = {
  permType: PermissionType.readwrite,
  key: bytesOf("\0"),
  rangeEnd: bytesOf("\0"),
};
const GUARDED_KEYS: Permission = { ...EVERYTHING, key: bytesOf(GUARDED), rangeEnd: bytesOf("guarded0") };

type RoleKind =
  | "authUserAdd"
  | "authRoleAdd"
  | "authRoleGrantPermission"
  | "authUserGrantRole"
  | "authUserRevokeRole"
  | "authRoleDelete"
  | "authEnable";

/** What an administrator does next. */
export type Step =
  | { readonly [K in RoleKind]: { readonly type: K; readonly request: V3Requests[K] } }[RoleKind]
  /** Hear of a revision that is current now. */
  | { readonly type: "look" }
  /** Let time pass. */
  | { readonly type: "rest" };

/** What came of it. Refused: it is done already. */
export type Heard =
  | { readonly type: "done"; readonly revision: number }
  | { readonly type: "refused" }
  | { readonly type: "unknown" };

export interface Season {
  /** What was written by then is of earlier seasons. */
  readonly after: number;
  /** What was written later is of later ones. */
  until: number;
  /** By the clock of the history: between them the guest surely might write. */
  given: number;
  taken: number;
}

/** A write of the guest that was refused. */
export interface Denial {
  readonly called: number;
  readonly returned: number;
}

/** Turns auth on first. @param seasons Gets them as they come: auth is on when there is one. */
export function* administer(clock: () => number, seasons: Season[]): Generator<Step, never, Heard> {
  for (const name of [ROOT, CLERK, GUEST])
    yield* done({ type: "authUserAdd", request: newAuthUserAddRequest({ name, password: name }) });
  yield* addRole(CLERK, EVERYTHING);
  // The role of root needs no definition.
  for (const name of [ROOT, CLERK])
    yield* done({ type: "authUserGrantRole", request: { user: name, role: name } });
  yield* done({ type: "authEnable", request: {} });
  for (let number = 1; ; number++) {
    const role = `season-${number}`;
    yield* addRole(role, GUARDED_KEYS);
    const season: Season = { after: yield* look(), until: Infinity, given: Infinity, taken: Infinity };
    seasons.push(season);
    const isOnce = yield* done({ type: "authUserGrantRole", request: { user: GUEST, role } });
    season.given = clock();
    yield { type: "rest" };
    season.taken = clock();
    // What was asked for twice may be done a second time later: then the role itself has to go.
    if (isOnce) yield* done({ type: "authUserRevokeRole", request: { name: GUEST, role } });
    else yield* done({ type: "authRoleDelete", request: { role } });
    season.until = yield* look();
    yield { type: "rest" };
  }
}

function* addRole(name: string, perm: Permission): Generator<Step, void, Heard> {
  yield* done({ type: "authRoleAdd", request: { name } });
  yield* done({ type: "authRoleGrantPermission", request: { name, perm } });
}

/** Until it is known to be done. @returns Whether it was asked for once. */
function* done(step: Step): Generator<Step, boolean, Heard> {
  for (let asked = 1; ; asked++) if ((yield step).type !== "unknown") return asked === 1;
}

function* look(): Generator<Step, number, Heard> {
  for (;;) {
    const heard = yield { type: "look" };
    if (heard.type === "done") return heard.revision;
  }
}

/** @returns What cannot be, in words; undefined: all is well. */
export function checkSeasons(
  log: Log,
  seasons: readonly Season[],
  denials: readonly Denial[],
): string | undefined {
  for (const [at, changes] of log.entries()) {
    const revision = at + FIRST_REVISION;
    if (!changes.some(({ key }) => key.startsWith(GUARDED))) continue;
    if (!seasons.some(({ after, until }) => after < revision && revision <= until))
      return `the guest wrote revision ${revision} without a right to: ${JSON.stringify(seasons)}`;
  }
  const wrong = denials.find(({ called, returned }) =>
    seasons.some(({ given, taken }) => given < called && returned < taken),
  );
  return wrong && `the guest was refused at ${JSON.stringify(wrong)}: ${JSON.stringify(seasons)}`;
}
