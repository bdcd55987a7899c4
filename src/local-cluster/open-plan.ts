/** Loads the plan of the cluster in a folder, or creates one from the options, and claims its ports. */

import { RefusedError } from "#lib/errors.ts";
import { getSettingName } from "#lib/flags/setting-name.ts";
import type { ClusterFolder } from "./folder.ts";
import { hasService, type LocalMember, listMemberNames, type Plan, SERVICE } from "./plan.ts";
import { PORT_STEP, type PortClaims } from "./ports.ts";

export interface PlanOptions {
  /** The number of founding members. */
  readonly size: number;
  /** The number of extra members, which become proxies. */
  readonly extra: number;
  readonly dns: boolean;
  /** Whether the members run under `quorate join`. Absent if the caller cannot run such a cluster. */
  readonly signed?: boolean;
  /** Whether the members start from a backup. */
  readonly isRestored?: boolean;
  /** Whether the caller can do without a discovery service. An existing cluster keeps its service anyway. */
  readonly isStatic?: boolean;
  /** A real etcd to run as members, or empty for `quorate node`. */
  readonly etcd: string;
  /** The client port of the first member. With 0, all ports are arbitrary. */
  readonly port: number;
}

const SERVICE_PORT = 8087;
const DNS_PORT = 8053;
/** The distance from the client port to the agent's port: 2379 to 2384, as on a real machine. */
const AGENT_PORT_OFFSET = 5;

/**
 * Returns the folder's plan, or a new one, with its ports claimed.
 * @param given The names of the explicitly set options, which an existing cluster must match.
 * @throws RefusedError other_cluster; EnvironmentError folder, port_taken.
 */
export async function openPlan(
  folder: ClusterFolder,
  ports: PortClaims,
  options: PlanOptions,
  given: ReadonlySet<string>,
): Promise<Plan> {
  const plan = folder.read();
  if (plan === undefined) return newPlan(ports, options, given.has("port"));
  if (plan.bootstrap === "signed" && options.signed === undefined) {
    throw new RefusedError(
      "other_cluster",
      `the cluster in ${folder.path} was created by \`quorate up --signed\``,
      {
        advice: "resume it with that command, or choose another dataDir",
      },
    );
  }
  const existing: PlanOptions = {
    size: plan.size,
    extra: plan.members.length - plan.size,
    dns: plan.bootstrap === "dns",
    signed: plan.bootstrap === "signed",
    etcd: plan.etcd,
    port: options.port === 0 ? 0 : (plan.members[0]?.clientPort ?? 0),
  };
  for (const name of ["signed", "size", "extra", "dns", "etcd", "port"] as const) {
    if (!given.has(name) || options[name] === existing[name]) continue;
    const setting = getSettingName(`--${name}`, name);
    const elsewhere = getSettingName(
      "add --rm for a temporary cluster, choose another --data-dir",
      "choose another dataDir",
    );
    throw new RefusedError(
      "other_cluster",
      `the cluster in ${folder.path} was created with ${setting}=${existing[name]}`,
      { advice: `to use ${setting}=${options[name]}, ${elsewhere}, or delete that directory` },
    );
  }
  if (plan.bootstrap === "static" && options.isStatic !== true) {
    throw new RefusedError(
      "other_cluster",
      `the cluster in ${folder.path} was created by startCluster() without a discovery service`,
      {
        advice: "resume it with startCluster() and without the option discovery, or choose another directory",
      },
    );
  }
  if (hasService(plan)) {
    await ports.take("http", plan.servicePort, SERVICE);
    await ports.take("dns", plan.dnsPort, SERVICE);
  }
  for (const { name, clientPort, agentPort } of plan.members) {
    await ports.take("member", clientPort, name);
    if (agentPort !== undefined) await ports.take("http", agentPort, name);
  }
  return plan;
}

async function newPlan(ports: PortClaims, options: PlanOptions, isPortGiven: boolean): Promise<Plan> {
  const { size, extra, dns, signed, isRestored, isStatic, etcd, port } = options;
  const members: LocalMember[] = [];
  for (const [at, name] of listMemberNames(size + extra).entries()) {
    const clientPort = await (isPortGiven && port !== 0
      ? ports.take("member", port + at * PORT_STEP, "--port")
      : ports.find("member", port));
    const agent = signed && {
      agentPort: await ports.find("http", port === 0 ? 0 : clientPort + AGENT_PORT_OFFSET),
    };
    members.push({
      name,
      clientPort,
      peerPort: clientPort + 1,
      ...agent,
      ...(isRestored && { hasTls: true }),
    });
  }
  if (isRestored || isStatic) {
    const bootstrap = isRestored ? "restored" : "static";
    return { size, members, bootstrap, etcd, servicePort: 0, dnsPort: 0, discoveryUrl: "" };
  }
  const servicePort = await ports.find("http", port === 0 ? 0 : SERVICE_PORT);
  const dnsPort = await ports.find("dns", port === 0 ? 0 : DNS_PORT);
  const token = signed ? "signed" : "token";
  return { size, members, bootstrap: dns ? "dns" : token, etcd, servicePort, dnsPort, discoveryUrl: "" };
}
