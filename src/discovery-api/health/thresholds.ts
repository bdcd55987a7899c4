/** The limits beyond which something is reported. The alerts in deploy/prometheus use the same numbers. Pure. */

/** The shares of its quota at which a database needs attention. */
export const QUOTA_SHARES = {
  /** From here on, the leader's agent compacts as early as the retention allows. */
  compact: 0.5,
  /** From here on, there is a warning, and a smaller gain is worth a defragmentation. */
  warn: 0.7,
  /** A larger database would raise the NOSPACE alarm again at once. */
  full: 0.9,
} as const;

/** etcd warns about clocks that differ by more than this. */
export const CLOCK_DIFFERENCE_MAX_MS = 1000;

/** etcd supports this difference between its members' minor versions, for upgrades. */
export const MINOR_VERSIONS_APART_MAX = 1;

/** Fewer leader changes than this are not reported. etcd's own alert fires at the same number. */
export const LEADER_CHANGES_MIN = 4;
/** Over the whole life of a process, leader changes are only reported if they are more frequent than this. */
export const LEADER_CHANGES_PER_HOUR_MAX = 4;

/** A member keeps crashing if it has stopped serving with an unexpected exit this often within this many minutes. */
export const CRASHES = { min: 3, minutes: 10 } as const;
