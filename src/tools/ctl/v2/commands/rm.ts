/** `rm` and `rmdir`. Source: etcd `etcdctl/ctlv2/command/{rm,rmdir}_command.go@v3.4.23`. */

import { boolean, text, withShort } from "#lib/flags/flags.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import type { QueryParameters } from "../client.ts";
import { refuse } from "../failures.ts";
import { requestKeys } from "../keys.ts";
import { printResponse } from "../print.ts";
import type { V2Session } from "../session.ts";

export const rm: Command<V2Session> = command({
  usage: "rm [options] <key>",
  flags: {
    dir: boolean("also remove an empty directory"),
    recursive: withShort("r", boolean("remove a directory and its contents")),
    "with-value": text("require this current value"),
    "with-index": goDecimal("require this modified index"),
  },
  async run(session, [key], { dir, recursive, withValue, withIndex }) {
    await remove(session, key, {
      dir: dir || undefined,
      recursive: recursive || undefined,
      prevValue: withValue || undefined,
      prevIndex: withIndex || undefined,
    });
  },
});

export const rmdir: Command<V2Session> = command({
  usage: "rmdir <key>",
  flags: {},
  async run(session, [key]) {
    await remove(session, key, { dir: true });
  },
});

async function remove(session: V2Session, key: string | undefined, query: QueryParameters): Promise<void> {
  if (key === undefined) refuse("key required");
  const { output } = session.values;
  const client = await session.connect();
  const request = { method: "DELETE", query } as const;
  // A retry would fail if the first attempt was applied.
  const response = await requestKeys(client, key, request, { ...session.limits(), isOnce: true });
  if (response.node.dir !== true || output !== "simple") printResponse(response, output);
}
