/** Requests through a proxy to one real etcd, beside etcd's three proxies. */
import { listProxies, prepareCertificate, requireEtcd, startMember } from "../contenders.ts";
import { type Group, lazily } from "../group.ts";
import { compareV2, getOnNewConnections, V3_REQUESTS, withKeys } from "../requests.ts";

export async function compareProxy(group: Group): Promise<void> {
  const getMember = lazily(() => startMember(group, requireEtcd("v2")));
  const plain = withKeys(listProxies(group, getMember, ["gateway", "grpc-proxy"]));
  await group.compare({ title: "new connection", aim: 2 }, plain, getOnNewConnections);
  for (const [title, measure] of Object.entries(V3_REQUESTS)) await group.compare({ title }, plain, measure);
  await compareV2(group, listProxies(group, getMember, ["v2 proxy"]), 1.5);
  await group.run.processes.stopAll();

  // The gateway is left out here, because it cannot end TLS.
  const certificate = prepareCertificate(group);
  const getSecureMember = lazily(() => startMember(group, requireEtcd("v3"), certificate));
  const secure = withKeys(listProxies(group, getSecureMember, ["grpc-proxy"], certificate));
  await group.compare({ title: "TLS new connection" }, secure, getOnNewConnections);
  for (const [title, measure] of Object.entries(V3_REQUESTS))
    await group.compare({ title: `TLS ${title}` }, secure, measure);
}
