/** `downgrade …`: lowers the cluster version. Source: etcd `etcdctl/ctlv3/command/downgrade_command.go`. */

import {
  DowngradeRequest_DowngradeAction,
  type DowngradeResponse,
  Maintenance,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import type { CtlSession } from "../session.ts";

const ACTIONS = {
  validate: DowngradeRequest_DowngradeAction.VALIDATE,
  enable: DowngradeRequest_DowngradeAction.ENABLE,
  cancel: DowngradeRequest_DowngradeAction.CANCEL,
};

export const downgradeValidate = command({
  usage: "validate <TARGET_VERSION>",
  run: async (session, args) => downgrade(session, "validate", parseTarget(args)),
});

export const downgradeEnable = command({
  usage: "enable <TARGET_VERSION>",
  more: "The target must be one minor version below the cluster version.",
  run: async (session, args) => downgrade(session, "enable", parseTarget(args)),
});

export const downgradeCancel = command({
  usage: "cancel",
  run: async (session) => downgrade(session, "cancel", ""),
});

async function downgrade(session: CtlSession, action: keyof typeof ACTIONS, version: string): Promise<void> {
  const simple = (response: DowngradeResponse) =>
    `Downgrade ${action} success, cluster version ${response.version}\n`;
  await session.callAndPrint(Maintenance.method.downgrade, { action: ACTIONS[action], version }, { simple });
}

/** Returns the target version, which must be the only argument. @throws CtlError */
function parseTarget([target, ...more]: readonly string[]): string {
  const hint = "give one version, such as 3.6";
  if (target === undefined) rejectArguments("TARGET_VERSION not provided", hint);
  if (more.length > 0) rejectArguments("too many arguments", hint);
  if (target === "") rejectArguments("target version not provided", hint);
  return target;
}
