import { etcd34 } from "#test/support/lab/binaries.ts";
import { compareScripts, selectScripts } from "./compare.ts";
import { ETCD_34 } from "./known.ts";
import { scripts } from "./session.ts";

// etcdctl 3.4 has its own ways to log in and to read a snapshot.
compareScripts(etcd34, selectScripts(scripts, "auth", "snapshot"), ETCD_34);
