/** Binds every listen URL as a start would, and releases it at once. */

import { existsSync, lstatSync } from "node:fs";
import { createServer, type Server } from "node:net";
import type { Logger } from "pino";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { listen } from "#net/server/listen.ts";
import { resolveListenUrls } from "#node/member/listen-names.ts";
import { type ListenerPlan, planClientListeners, toListenAddress } from "#node/member/listeners.ts";
import type { DiskFacts } from "../collect/disk.ts";
import { error, type Finding, requireExpectedError, unchecked, warning } from "../finding.ts";
import { createWarningLogger } from "../node-messages.ts";
import { isListeningOn, listProcesses, type Process } from "../processes.ts";

export interface ListenResult {
  /** The member's process, if the member already runs. */
  readonly pid: number | undefined;
  /** The process of the member's `quorate join`, which may still be waiting to start the member. */
  readonly agentPid?: number | undefined;
  readonly findings: readonly Finding[];
}

export interface MemberState {
  readonly disk: DiskFacts;
  readonly isProxy: boolean;
  /** A quorate node has registered from this data directory, and has no log yet. */
  readonly isRegistered: boolean;
}

type Listener = Pick<ListenerPlan, "address" | "namedBy">;

export async function tryListen(
  config: NodeConfig,
  { disk, isProxy, isRegistered }: MemberState,
): Promise<ListenResult> {
  let listeners: readonly Listener[];
  const warnings: Finding[] = [];
  const logger = createWarningLogger((message, { hint }) =>
    warnings.push(warning("address_unreachable", message, String(hint))),
  );
  try {
    listeners = await planListeners(config, isProxy, logger);
  } catch (failure) {
    const { problem, advice = OWN_PORTS } = requireExpectedError(failure);
    return { pid: undefined, findings: [error("listen_failed", problem, advice)] };
  }
  const failures = await bindAll(listeners);
  const processes = listProcesses(disk.dataDir);
  // A proxy keeps no data file open, and neither does a node that waits for its token, so these are recognized by their
  // program.
  const isMember = (each: Process): boolean =>
    each.holdsData ||
    (isRegistered && each.isQuorateNode) ||
    ((disk.kind === "proxy" || disk.kind === "both") && isEtcd(each));
  // Processes are matched by port alone, so leave out the addresses that are free. Otherwise a member with the same port
  // on another address would count.
  const taken = failures.filter(({ code }) => code === "EADDRINUSE").map(({ listener }) => listener);
  const own = processes.find(
    (each) =>
      isMember(each) &&
      (each.holdsData ? listeners : taken).some(({ address }) => isListeningOn(each, address)),
  );
  const findings = failures.flatMap(({ listener, code, message }): Finding[] => {
    const { address, namedBy } = listener;
    if (code !== "EADDRINUSE")
      return [
        error(
          "listen_failed",
          message,
          code === "EADDRNOTAVAIL"
            ? "listen on an address that `ip -brief address` shows, or on 0.0.0.0; for another machine's settings, run doctor there"
            : "correct the URL",
        ),
      ];
    const holders = processes.filter((each) => isListeningOn(each, address));
    if (own !== undefined && holders.includes(own)) return [];
    const overlapping = listeners.find(
      (other) =>
        other !== listener &&
        "port" in other.address &&
        "port" in address &&
        other.address.port === address.port &&
        failures.every((each) => each.listener !== other),
    );
    if (overlapping !== undefined && holders.length === 0)
      return [error("port_in_use", `${namedBy} overlaps with ${overlapping.namedBy}`, OWN_PORTS)];
    // A start replaces a socket file that nothing listens on.
    if ("path" in address && holders.length === 0) return [];
    const show =
      "port" in address ? `\`sudo ss -ltnp ${quoteForShell(`sport = :${address.port}`)}\`` : "`sudo ss -lxp`";
    const hasRun =
      disk.problem !== undefined || disk.kind === "member" || disk.kind === "proxy" || isRegistered;
    if (holders.length === 0 && hasRun)
      return [
        unchecked(
          "port_holder_unknown",
          `${namedBy} is in use, and doctor cannot tell whether this member holds it`,
          `run ${show} to find the process`,
        ),
      ];
    return [
      error(
        "port_in_use",
        `${namedBy} is in use by ${holders.map(describe).join(" or ") || "another program"}, so the member exits with "address already in use"`,
        `stop that program (${show} shows it), or choose another port`,
      ),
    ];
  });
  const other = processes.find(({ holdsData }) => holdsData);
  if (own === undefined && other !== undefined)
    findings.push(
      error(
        "data_dir_in_use",
        `${config.dataDir} is in use by ${describe(other)}, which listens on other ports`,
        "stop that process, or give this member its own --data-dir",
      ),
    );
  return {
    pid: own?.pid,
    agentPid: processes.find(({ isAgent }) => isAgent)?.pid,
    findings: [...findings, ...warnings],
  };
}

const OWN_PORTS =
  "give each listen URL its own port; 0.0.0.0 already includes 127.0.0.1 and every IPv6 address";
const describe = ({ name, pid }: Process): string => `${name} (process ${pid})`;
const isEtcd = ({ name, isQuorateNode }: Process): boolean => isQuorateNode || name.startsWith("etcd");

async function planListeners(
  config: NodeConfig,
  isProxy: boolean,
  logger: Logger,
): Promise<readonly Listener[]> {
  const toListeners = async (flag: string, urls: NodeConfig["listenPeerUrls"]): Promise<Listener[]> => {
    const resolved = await resolveListenUrls(flag, urls, logger);
    return resolved.map((url) => ({ address: toListenAddress(url), namedBy: `${flag} ${url.text}` }));
  };
  return [
    ...(await toListeners("--listen-peer-urls", isProxy ? [] : config.listenPeerUrls)),
    ...(await planClientListeners(config, true, logger)),
    ...(await toListeners("--listen-metrics-urls", config.listenMetricsUrls)),
  ];
}

interface BindFailure {
  readonly listener: Listener;
  /** The system's code, such as `EADDRINUSE`. */
  readonly code: string | undefined;
  readonly message: string;
}

/**
 * Binds all addresses at the same time, because they may conflict with each other. It never shares a port, because that
 * would take connections away from a running member.
 */
async function bindAll(listeners: readonly Listener[]): Promise<readonly BindFailure[]> {
  const servers: Server[] = [];
  const failures: BindFailure[] = [];
  for (const listener of listeners) {
    const { address } = listener;
    // Binding would delete a stale socket file.
    if ("path" in address && existsSync(address.path) && lstatSync(address.path).isSocket()) {
      failures.push({ listener, code: "EADDRINUSE", message: "" });
      continue;
    }
    const server = createServer((socket) => socket.destroy());
    try {
      await listen(server, listener);
      servers.push(server);
    } catch (failure) {
      const { cause, message } = requireExpectedError(failure);
      failures.push({ listener, code: (cause as NodeJS.ErrnoException).code, message });
    }
  }
  await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()));
  return failures;
}
