/** `auth …`: enables or disables authentication. Source: etcd `etcdctl/ctlv3/command/auth_command.go`. */

import { Auth } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import { write } from "../output.ts";

export const authStatus = command({
  usage: "status",
  async run(session, args) {
    if (args.length > 0) rejectArguments("auth status command does not accept any arguments");
    await session.callAndPrint(
      Auth.method.authStatus,
      {},
      {
        simple: ({ enabled, authRevision }) =>
          `Authentication Status: ${enabled}\nAuthRevision: ${authRevision}\n`,
      },
    );
  },
});

export const authEnable = command({
  usage: "enable",
  more: "Create the root user first, with 'user add root'. This command grants it the root role if needed.",
  async run(session, args) {
    if (args.length > 0) rejectArguments("auth enable command does not accept any arguments");
    try {
      await session.call(Auth.method.authEnable, {});
    } catch (error) {
      if (!(error instanceof RpcError) || error.message !== RPC_ERRORS.rootRoleNotExist.message) throw error;
      await session.call(Auth.method.roleAdd, { name: "root" });
      await session.call(Auth.method.userGrantRole, { user: "root", role: "root" });
      await session.call(Auth.method.authEnable, {});
    }
    write("Authentication Enabled\n");
  },
});

export const authDisable = command({
  usage: "disable",
  async run(session, args) {
    if (args.length > 0) rejectArguments("auth disable command does not accept any arguments");
    await session.call(Auth.method.authDisable, {});
    write("Authentication Disabled\n");
  },
});
