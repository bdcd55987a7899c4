/** `auth …`: enables or disables authentication. Source: etcd `etcdctl/ctlv2/command/auth_commands.go@v3.4.23`. */
import { type Command, command } from "#tools/ctl/command.ts";
import { write } from "#tools/ctl/output.ts";
import { requestAuth } from "../auth.ts";
import { refusePlainly } from "../failures.ts";
import type { V2Session } from "../session.ts";

export const authEnable: Command<V2Session> = switchAuth("enable", "PUT", "Enabled");
export const authDisable: Command<V2Session> = switchAuth("disable", "DELETE", "Disabled");

function switchAuth(name: string, method: "PUT" | "DELETE", done: string): Command<V2Session> {
  return command({
    usage: name,
    flags: {},
    async run(session, args) {
      if (args.length > 0) refusePlainly("No arguments accepted");
      const client = await session.connect();
      await requestAuth(client, session.limits(), method, "enable");
      write(`Authentication ${done}\n`);
    },
  });
}
