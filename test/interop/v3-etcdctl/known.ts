/** What quorate prints otherwise than etcd 3.4 by intention: it is an etcd 3.5 to whoever asks, also to the etcdctl of 3.4. */

export interface Known {
  readonly script: string;
  /** How the command begins in the script. */
  readonly command: string;
  readonly why: string;
}

export const ETCD_34: readonly Known[] = [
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

/** What `quorate ctl` prints otherwise than etcdctl 3.5 by intention. */
export const CTL: readonly Known[] = [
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
    why: "what was restored is told; etcdctl has it in its log",
  },
  {
    script: "snapshot",
    command: "printf 'x' >> one.db",
    why: "it is told why there is no hash",
  },
];
