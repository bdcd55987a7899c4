/** Connects `runUpkeep` to a real member. */
import { setMaxListeners } from "node:events";
import type { ObservedCluster } from "#client/signed/next-report.ts";
import type { MemberConnection, MemberIdentity } from "#wire/etcd/member-connection.ts";
import type { AgentContext, Upkeep } from "../agent-context.ts";
import { createOwnConnector } from "../member/own-connector.ts";
import { readCluster } from "../member/read-cluster.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import { updatePeerUrls } from "../membership/update-peer-urls.ts";
import { checkHealing } from "./check-healing.ts";
import { openMaintenance } from "./open-maintenance.ts";
import { runUpkeep, type UpkeepPorts } from "./run-upkeep.ts";

type KeepBackingUp = (
  settings: AgentSettings,
  context: AgentContext,
  identity: MemberIdentity,
  signal: AbortSignal,
) => Promise<void>;

/** Returns the function that the supervisor calls once for each start of the member. */
export function createUpkeep(settings: AgentSettings, keepBackingUp: KeepBackingUp): Upkeep {
  return (context, signal) => {
    setMaxListeners(0, signal);
    const ports: UpkeepPorts = {
      readCluster: createClusterReader(settings, signal),
      updatePeerUrls: (location, own) => updatePeerUrls(settings, context, location, own, signal),
      checkHealing: (location) => checkHealing(settings, context.askAgent, location, signal),
      backUp: (identity) => keepBackingUp(settings, context, identity, signal),
      openMaintenance: (identity) => openMaintenance(settings, identity, signal),
      random: Math.random,
    };
    return runUpkeep(context, ports, signal);
  };
}

/**
 * Returns a function that reads the cluster from the local member. It reuses one connection until a call fails or the
 * signal aborts.
 */
function createClusterReader(settings: AgentSettings, signal: AbortSignal): UpkeepPorts["readCluster"] {
  let connect: (() => Promise<MemberConnection>) | undefined;
  let connection: MemberConnection | undefined;
  signal.addEventListener("abort", () => connection?.close(), { once: true });
  const read = async (identity: MemberIdentity): Promise<ObservedCluster> => {
    try {
      connect ??= createOwnConnector(settings, identity, signal);
      connection ??= await connect();
      signal.throwIfAborted();
      return await readCluster(connection);
    } catch (error) {
      connection?.close();
      connection = undefined;
      signal.throwIfAborted();
      throw error;
    }
  };
  // The reporters for the current and the previous token read one after the other. They cannot share a result, because
  // each needs one that was read after its token.
  let last: Promise<unknown> = Promise.resolve();
  return (identity) => {
    const view = last.then(() => read(identity));
    last = view.catch(() => undefined);
    return view;
  };
}
