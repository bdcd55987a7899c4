/** The plan of the cluster in a folder: the one that was founded there, or a new one as it is wished for. */
import { RefusedError } from "../../lib/errors.ts";
import type { ClusterFolder } from "./folder.ts";
import { memberNames, type Plan, SERVICE } from "./plan.ts";
import { findPorts, isFree, portTaken } from "./ports.ts";

export interface PlanOptions {
  readonly size: number;
  readonly extra: number;
  readonly dns: boolean;
  readonly etcd: string;
  /** Client port of the first member. */
  readonly port: number;
}

const SERVICE_PORT = 8087;
const DNS_PORT = 8053;

/**
 * @param given Which wishes were spoken: a cluster that exists has to have them already.
 * @throws RefusedError other_cluster; EnvironmentError folder, port_taken.
 */
export async function openPlan(
  folder: ClusterFolder,
  wishes: PlanOptions,
  given: ReadonlySet<string>,
): Promise<Plan> {
  const plan = folder.read();
  if (plan === undefined) return newPlan(folder, wishes, given.has("port"));
  const had: PlanOptions = {
    size: plan.size,
    extra: plan.members.length - plan.size,
    dns: plan.bootstrap === "dns",
    etcd: plan.etcd,
    port: plan.members[0]?.clientPort ?? 0,
  };
  for (const name of ["size", "extra", "dns", "etcd", "port"] as const) {
    if (!given.has(name) || wishes[name] === had[name]) continue;
    throw new RefusedError(
      "other_cluster",
      `the cluster in ${folder.path} was founded with --${name}=${had[name]}, and keeps that; ` +
        `for --${name}=${wishes[name]} remove that folder, or choose another (--data)`,
    );
  }
  const ports = plan.members.flatMap(({ name, clientPort, peerPort }) => [
    [name, clientPort] as const,
    [name, peerPort] as const,
  ]);
  for (const [name, port] of [
    [SERVICE, plan.servicePort] as const,
    [SERVICE, plan.dnsPort] as const,
    ...ports,
  ])
    if (!(await isFree(port))) throw portTaken(port, name);
  return plan;
}

async function newPlan(folder: ClusterFolder, wishes: PlanOptions, isPortGiven: boolean): Promise<Plan> {
  const { size, extra, dns, etcd, port } = wishes;
  const count = size + extra;
  const ports = await findPorts({
    first: port,
    together: 2,
    count,
    askedBy: isPortGiven ? "--port" : undefined,
  });
  const single = { together: 1, count: 1, askedBy: undefined };
  const [servicePort = 0] = await findPorts({ first: SERVICE_PORT, ...single });
  const [dnsPort = 0] = await findPorts({ first: DNS_PORT, ...single });
  const plan: Plan = {
    size,
    members: memberNames(count).map((name, at) => {
      const clientPort = ports[at] ?? 0;
      return { name, clientPort, peerPort: clientPort + 1 };
    }),
    bootstrap: dns ? "dns" : "token",
    etcd,
    servicePort,
    dnsPort,
    discoveryUrl: "",
  };
  folder.write(plan);
  return plan;
}
