/** Loads the plan of the cluster in a folder, or creates one from the options. */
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
 * @param given The names of the explicitly set options, which an existing cluster must match.
 * @throws RefusedError other_cluster; EnvironmentError folder, port_taken.
 */
export async function openPlan(
  folder: ClusterFolder,
  options: PlanOptions,
  given: ReadonlySet<string>,
): Promise<Plan> {
  const plan = folder.read();
  if (plan === undefined) return newPlan(folder, options, given.has("port"));
  const existing: PlanOptions = {
    size: plan.size,
    extra: plan.members.length - plan.size,
    dns: plan.bootstrap === "dns",
    etcd: plan.etcd,
    port: plan.members[0]?.clientPort ?? 0,
  };
  for (const name of ["size", "extra", "dns", "etcd", "port"] as const) {
    if (!given.has(name) || options[name] === existing[name]) continue;
    throw new RefusedError(
      "other_cluster",
      `the cluster in ${folder.path} was founded with --${name}=${existing[name]}, and keeps that; ` +
        `for --${name}=${options[name]} remove that folder, or choose another (--data)`,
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

async function newPlan(folder: ClusterFolder, options: PlanOptions, isPortGiven: boolean): Promise<Plan> {
  const { size, extra, dns, etcd, port } = options;
  const count = size + extra;
  const ports = await findPorts({
    first: port,
    together: 2,
    count,
    requiredBy: isPortGiven ? "--port" : undefined,
  });
  const single = { together: 1, count: 1, requiredBy: undefined };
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
