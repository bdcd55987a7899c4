import { etcd34 } from "#test/support/lab/binaries.ts";
import { compareScripts } from "./compare.ts";
import { ETCD_34 } from "./known.ts";

compareScripts(etcd34, ETCD_34);
