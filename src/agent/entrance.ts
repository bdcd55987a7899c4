/**
 * The only file that the rest of quorate may import from this folder, and only through `loadAgent`. It loads nothing
 * itself, so that each caller only waits for the part that it needs.
 */

export type { Destroyer } from "./cli/up/destroyer.ts";
export type { Drill } from "./cli/up/drill.ts";
export type { Keyboard } from "./cli/up/keyboard.ts";
export type { SignedAccess } from "./cli/up/signed-access.ts";
export type { JoinCommand } from "./member/settings/read-join-command.ts";

export const AGENT_PARTS = {
  adopt: () => import("./cli/commands/adopt/adopt.ts"),
  backup: () => import("./cli/commands/backup.ts"),
  credentials: () => import("./cli/commands/credentials.ts"),
  join: () => import("./cli/commands/join.ts"),
  leave: () => import("./cli/commands/leave.ts"),
  recover: () => import("./cli/commands/recover.ts"),
  resize: () => import("./cli/commands/resize.ts"),
  restart: () => import("./cli/commands/restart.ts"),
  restore: () => import("./cli/commands/restore.ts"),
  status: () => import("./cli/commands/status.ts"),

  // These extend the commands that also work without the agent.
  ctlJoinUrl: () => import("./cli/ctl/signed-cluster.ts"),
  doctorJoinUrl: () => import("./cli/doctor/diagnose-join-url.ts"),
  doctorWrapper: () => import("./cli/doctor/read-wrapper.ts"),
  doctorDryRun: () => import("./cli/doctor/try-join.ts"),
  upSigned: () => import("./cli/up/signed-access.ts"),
  upRestore: () => import("./cli/up/drill.ts"),
};
