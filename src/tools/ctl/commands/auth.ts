/** `auth …`: enables or disables authentication. Source: etcd `etcdctl/ctlv3/command/auth_command.go`. */

import type { GrpcClient } from "#wire/client/grpc-client.ts";
import { Auth } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { command } from "../command.ts";
import { refuse } from "../exit.ts";
import { write } from "../output.ts";
import type { Session } from "../session.ts";

export const authStatus = command({
  usage: "status",
  async run(session, args) {
    if (args.length > 0) refuse("auth status command does not accept any arguments");
    const { client, show } = await session.connect();
    show("authStatus", { response: await client.call(Auth.AuthStatus, {}, session) });
  },
});

export const authEnable = command({
  usage: "enable",
  more: "Create the root user first, with 'user add root'. This command grants it the root role if needed.",
  async run(session, args) {
    if (args.length > 0) refuse("auth enable command does not accept any arguments");
    const { client } = await session.connect();
    try {
      await client.call(Auth.AuthEnable, {}, session);
    } catch (error) {
      if (!(error instanceof RpcError) || error.message !== RPC_ERRORS.rootRoleNotExist.message) throw error;
      await grantRootRole(client, session);
      await client.call(Auth.AuthEnable, {}, session);
    }
    write("Authentication Enabled\n");
  },
});

export const authDisable = command({
  usage: "disable",
  async run(session, args) {
    if (args.length > 0) refuse("auth disable command does not accept any arguments");
    const { client } = await session.connect();
    await client.call(Auth.AuthDisable, {}, session);
    write("Authentication Disabled\n");
  },
});

async function grantRootRole(client: GrpcClient, session: Session): Promise<void> {
  await client.call(Auth.RoleAdd, { name: "root" }, session);
  await client.call(Auth.UserGrantRole, { user: "root", role: "root" }, session);
}
