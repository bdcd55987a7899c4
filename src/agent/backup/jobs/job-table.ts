/**
 * The jobs that run in a child process. Each job loads only its own code, so that it starts quickly while a recovery
 * waits for it.
 */

export const JOBS = {
  inspectData: () => import("#agent/member/data/inspect-data.ts"),
  buildCluster: () => import("./replay-jobs.ts"),
  listBackups: () => import("./backup-jobs.ts"),
  fetchBackup: () => import("./backup-jobs.ts"),
  backUpRunning: () => import("./backup-jobs.ts"),
  recordChain: () => import("./backup-jobs.ts"),
  pruneBackups: () => import("./backup-jobs.ts"),
  backUpStopped: () => import("./replay-jobs.ts"),
  previewLeases: () => import("./preview-jobs.ts"),
  fetchKeys: () => import("./preview-jobs.ts"),
  compareKeys: () => import("./key-jobs.ts"),
  writeKeys: () => import("./key-jobs.ts"),
};

/**
 * Each module exports a function with its job's name. Its input and its result are plain data, and so is whatever it
 * passes to its second argument, a function that reports progress.
 */
export type Jobs = {
  [Name in keyof typeof JOBS]: Awaited<ReturnType<(typeof JOBS)[Name]>> extends Record<Name, infer Job>
    ? Job
    : never;
};
