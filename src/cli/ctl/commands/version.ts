/** `version`: prints the etcdctl version that this tool is compatible with. `quorate version` prints quorate's. */
import { ETCD_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { command } from "../command.ts";
import { write } from "../output.ts";

export const version = command({
  usage: "version",
  run() {
    const api = ETCD_VERSION.split(".").slice(0, 2).join(".");
    write(`etcdctl version: ${ETCD_VERSION}\nAPI version: ${api}\n`);
  },
});
