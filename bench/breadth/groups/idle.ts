/** The CPU time and the memory of servers that have nothing to do. */
import {
  createRivalService,
  listNodes,
  listProxies,
  listServices,
  requireEtcd,
  startMember,
} from "../contenders.ts";
import { type Group, lazily } from "../group.ts";
import { compareAtRest } from "../measures.ts";

/** V8 releases unused memory about 8 s after a start. */
const SETTLE_MS = 11_000;

export async function compareIdle(group: Group): Promise<void> {
  const getMember = lazily(() => startMember(group, requireEtcd("v2")));
  const rival = createRivalService(group);
  const rows = [
    { title: "service, SQLite store", contenders: [...listServices(group, "SQLite"), rival] },
    { title: "service, etcd store", contenders: [...listServices(group, "etcd"), rival] },
    { title: "node", contenders: listNodes(group, "v3", (kind) => startMember(group, kind)) },
    {
      title: "proxy",
      aimMebibytes: 75,
      contenders: listProxies(group, getMember, ["grpc-proxy", "gateway", "v2 proxy"]),
    },
  ];
  // A proxy checks its members every 5 s.
  await compareAtRest(group, rows, { settleMs: SETTLE_MS, measureMs: 5000 });
}
