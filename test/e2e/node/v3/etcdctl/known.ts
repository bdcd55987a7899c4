/** Deliberate differences from etcd 3.4's output. quorate behaves as etcd 3.5, even towards etcdctl 3.4. */

export interface KnownDifference {
  readonly script: string;
  /** The beginning of the command in the script. */
  readonly command: string;
  readonly why: string;
}

export const ETCD_34: readonly KnownDifference[] = [
  {
    script: "alarm",
    command: "etcdctl alarm list -w json",
    why: "answers about alarms have a header since 3.5; without it the etcdctl of 3.4 breaks down",
  },
  {
    script: "compaction",
    command: "etcdctl endpoint hashkv --rev 12",
    why: "the hash that a compaction has counted is kept since 3.5",
  },
  {
    script: "endpoint",
    command: "etcdctl alarm list -w json",
    why: "answers about alarms have a header since 3.5",
  },
  {
    script: "auth",
    command: "ETCDCTL_USER=alice:newpw etcdctl lease timetolive $LEASE --keys",
    why: "who may not read keys is not told of them since 3.5.16",
  },
  {
    script: "snapshot",
    command: "etcdctl snapshot status one.db -w json",
    why: "a snapshot has the term and the members of its index in it since 3.5",
  },
];

/** Deliberate differences between `quorate ctl` and etcdctl 3.5. */
export const CTL: readonly KnownDifference[] = [
  { script: "txn", command: "for c in", why: "etcdctl breaks down at a comparison of leases" },
  { script: "txn", command: 'printf \'value("a") ~', why: "etcdctl breaks down at an unknown operator" },
  {
    script: "snapshot",
    command: "ETCDCTL_ENDPOINTS=$E1,$E1 etcdctl snapshot save",
    why: "etcdctl rejects several endpoints",
  },
  {
    script: "snapshot",
    command: "etcdctl snapshot restore one.db",
    why: "it prints what was restored; etcdctl has it in its log",
  },
  {
    script: "snapshot",
    command: "printf 'x' >> one.db",
    why: "it explains why there is no hash",
  },
];

/** Deliberate differences between `quorate ctl` and etcdctl 3.6 or 3.7. */
export const CTL_36: readonly KnownDifference[] = CTL.filter(({ script }) => script === "txn");
