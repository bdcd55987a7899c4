/**
 * The jobs that run in a child process. Each job loads only its own code, so that it starts quickly while a recovery
 * waits for it.
 */

export const JOBS = {
  inspectData: () => import("#agent/member/data/inspect-data.ts"),
  buildCluster: () => import("./build-cluster.ts"),
  listBackups: () => import("./read-backups.ts"),
  fetchBackup: () => import("./read-backups.ts"),
  backUpRunning: () => import("./backup-jobs.ts"),
  pruneBackups: () => import("./prune-backups.ts"),
  backUpStopped: () => import("./replay-jobs.ts"),
};

/** Each module exports a function with its job's name. Its argument and its result are plain data. */
export type Jobs = {
  [Name in keyof typeof JOBS]: Awaited<ReturnType<(typeof JOBS)[Name]>> extends Record<Name, infer Job>
    ? Job
    : never;
};
