/** The counterpart of src/agent/agent.ts: connects the real supervisor and upkeep to a simulated machine. */

import { type Logger, type LoggerOptions, pino } from "pino";
import type { Machine } from "#agent/machine.ts";
import { PeerUrlKeeper } from "#agent/membership/update-peer-urls.ts";
import type { AgentContext } from "#agent/state/agent-context.ts";
import { Supervisor } from "#agent/supervisor.ts";
import { TokenReader } from "#agent/token/token-reader.ts";
import { runUpkeep, type UpkeepIo } from "#agent/upkeep/run-upkeep.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { keepBackingUp } from "./backups.ts";
import { watchReports } from "./checkers/reports-advance.ts";
import { RETENTION_MS } from "./checkers/space-is-kept-safely.ts";
import { createMoveIo } from "./etcd/create-move-io.ts";
import { createProgram } from "./etcd/create-program.ts";
import { listVoters } from "./etcd/log.ts";
import { openMaintenance } from "./etcd/open-maintenance.ts";
import type { Host } from "./host.ts";
import type { Process } from "./process.ts";
import { SimulatedDisk } from "./simulated-disk.ts";

export function createSupervisor(host: Host, process: Process): Supervisor {
  const { world, name, url, agentPort, volume } = host;
  const { network, service, time, settings } = world;
  const disk = new SimulatedDisk(host, process);
  disk.noteCommit();
  const machine: Machine = {
    contact: { name, peerUrls: [url], agentPort },
    policy: {
      ...host.flags,
      isProxy: false,
      replaceAfterMs: settings.replaceAfterMs,
      managesSpace: settings.quotaBytes !== undefined,
      maintenanceWindow: settings.maintenanceWindow,
      quotaBytes: settings.quotaBytes ?? Number.MAX_SAFE_INTEGER,
      retention: { mode: "periodic", periodMs: RETENTION_MS },
      takesBackups: host.backups !== undefined,
    },
    protection: host.protection,
    instance: world.createId(),
    version: "0",
    settings: host.settings,
    logger: createLogger(host, process),
    disk,
    // The model has neither keys nor leases, so a preview only shows whether the backup can be fetched.
    previews: {
      async previewLeases({ name: backup, origin, reach }, signal) {
        await new SimulatedDisk(host, process).fetchBackup(backup, origin, signal, reach);
        return { leasedKeys: { count: 0, examples: [] }, guessedLeases: 0 };
      },
      restorePrefix: () => Promise.reject(new RefusedError("not_supported", "the model has no keys")),
      discard: () => Promise.resolve(),
    },
    member: createProgram(host, process),
    agents: network.openAgents(process),
    openMembers: (_, signal) => network.openMembers(process, signal),
    clock: (signal) => process.clock(signal),
  };
  const token = new TokenReader(
    service.key.token,
    () => watchReports(host, service.connect(process)),
    volume.memory,
    () => time.now,
  );
  return new Supervisor(machine, token, (context, signal) =>
    runUpkeep(context, createUpkeepIo(host, process, context, signal), signal),
  );
}

function createUpkeepIo(host: Host, process: Process, context: AgentContext, signal: AbortSignal): UpkeepIo {
  const { world, member } = host;
  return {
    readCluster() {
      if (host.has("noReporter"))
        return Promise.reject(new EnvironmentError("unavailable", "no reporter runs"));
      const isAble = member?.takesPart && member.isReady && !member.isDefragmenting && !member.isStuck;
      const leader = isAble ? member.leader : undefined;
      if (!leader?.confirm()) return Promise.reject(new EnvironmentError("cluster_unavailable", "no leader"));
      const { cluster, last } = leader.data;
      if (!listVoters(last).some(({ id }) => id === member?.id))
        return Promise.reject(new EnvironmentError("learner_not_ready", "this member is a learner"));
      return Promise.resolve({
        clusterId: cluster.id,
        members: last.members,
        isLeader: leader === member,
        leader: leader.id,
        alarms: cluster.alarms,
      });
    },
    updatePeerUrls: (location, own) =>
      new PeerUrlKeeper(context, createMoveIo(host, process, signal), { location, own }, signal).run(),
    checkHealing: () => Promise.resolve(),
    backUp: () => keepBackingUp(host, process, context, signal),
    openMaintenance: () => openMaintenance(host, process, signal),
    async requestTransfer(_, targetId) {
      await process.sleep(world.random.between(1, 30), signal);
      if (world.shouldInject("lostCall", 200)) throw new EnvironmentError("peer_unreachable", "no response");
      member?.requestTransfer(targetId);
    },
    random: () => world.random.below(1000) / 1000,
  };
}

/** Creates a logger that fails the run on any error, because the agent only logs an error for a bug. */
function createLogger(host: Host, process: Process): Logger {
  // A hook sees the fields as they were passed, so a failure keeps the error's stack trace.
  const hooks: LoggerOptions["hooks"] = {
    logMethod(args, _method, level) {
      if (!process.isAlive) return;
      const [fields, msg] = (args.length === 1 ? [{}, ...args] : args) as [LogFields, string];
      if (pino.levels.labels[level] === "error") {
        host.world.fail(fields["error"] ?? msg);
        return;
      }
      const text = Object.values(fields).join(" ");
      host.note(`${msg}: ${text}`);
      if (msg === MSG.memberFailed || msg === MSG.waitingToJoin) host.advice = text;
      if (msg === MSG.memberFailed && fields["attempts"] === 3) host.world.states.add("member keeps failing");
    },
  };
  return pino({ hooks }, { write: () => {} });
}
