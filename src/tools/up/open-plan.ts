/** Loads the plan of the cluster in a folder, or creates one from the options. */
import { RefusedError } from "#lib/errors.ts";
import type { ClusterFolder } from "./folder.ts";
import { memberNames, type Plan, SERVICE } from "./plan.ts";
import { findPorts, requireFree } from "./ports.ts";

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
      `the cluster in ${folder.path} was created with --${name}=${existing[name]}; to use ` +
        `--${name}=${options[name]}, delete that directory or choose another --data-dir`,
    );
  }
  await requireFree(SERVICE, [plan.servicePort, plan.dnsPort]);
  for (const { name, clientPort, peerPort } of plan.members) await requireFree(name, [clientPort, peerPort]);
  return plan;
}

async function newPlan(folder: ClusterFolder, options: PlanOptions, isPortGiven: boolean): Promise<Plan> {
  const { size, extra, dns, etcd, port } = options;
  const count = size + extra;
  // A member needs one port for clients and the next one for peers.
  const ports = await findPorts(port, count, 2, isPortGiven ? "--port" : undefined);
  const [servicePort = 0] = await findPorts(SERVICE_PORT);
  const [dnsPort = 0] = await findPorts(DNS_PORT);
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
