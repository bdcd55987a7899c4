/** `set`, `mk`, `update`, and the same for directories. Source: etcd `etcdctl/ctlv2/command/*_command.go@v3.4.23`. */

import { boolean, text } from "#lib/flags/flags.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { readStdin } from "#tools/ctl/input.ts";
import { refuse } from "../failures.ts";
import { requestKeys } from "../keys.ts";
import { printResponse } from "../print.ts";
import type { V2Session } from "../session.ts";

const TTL = { ttl: goDecimal("time to live, in seconds") };
const VALUE =
  "Reads the value from standard input if it is omitted. Put -- before a value that begins with a dash.";

export const set: Command<V2Session> = command({
  usage: "set [options] <key> <value>",
  more: VALUE,
  flags: {
    ...TTL,
    "swap-with-value": text("require this current value"),
    "swap-with-index": goDecimal("require this modified index"),
  },
  async run(session, args, { ttl, swapWithValue, swapWithIndex }) {
    await write(session, args, ttl, {
      prevValue: swapWithValue || undefined,
      prevIndex: swapWithIndex || undefined,
    });
  },
});

export const mk: Command<V2Session> = command({
  usage: "mk [options] <key> <value>",
  more: VALUE,
  flags: { ...TTL, "in-order": boolean("create a sequentially numbered key in the given directory") },
  async run(session, args, { ttl, inOrder }) {
    await write(session, args, ttl, inOrder ? undefined : { prevExist: false });
  },
});

export const update: Command<V2Session> = command({
  usage: "update [options] <key> <value>",
  more: VALUE,
  flags: TTL,
  async run(session, args, { ttl }) {
    await write(session, args, ttl, { prevExist: true });
  },
});

export const setdir: Command<V2Session> = directory("setdir", undefined);
export const mkdir: Command<V2Session> = directory("mkdir", false);
export const updatedir: Command<V2Session> = directory("updatedir", true);

interface Condition {
  readonly prevValue?: string | undefined;
  readonly prevIndex?: number | undefined;
  readonly prevExist?: boolean | undefined;
}

/** @param condition Undefined creates an in-order key in the directory. */
async function write(
  session: V2Session,
  [key, given]: readonly string[],
  ttl: number,
  condition: Condition | undefined,
): Promise<void> {
  if (key === undefined) refuse("key required");
  const value = given ?? (await readStdin());
  if (value.length === 0 && given === undefined) refuse("value required");
  const client = await session.connect();
  const request = {
    method: condition === undefined ? "POST" : "PUT",
    ...(condition && { query: { ...condition } }),
    body: { type: "form", fields: { value, ttl: ttl > 0 ? ttl : undefined } },
  } as const;
  // A retry would fail if the first attempt was applied.
  const isOnce = condition?.prevExist === false;
  printResponse(
    await requestKeys(client, key, request, { ...session.limits(), isOnce }),
    session.values.output,
  );
}

function directory(name: string, prevExist: boolean | undefined): Command<V2Session> {
  return command({
    usage: `${name} [options] <key>`,
    flags: TTL,
    async run(session, [key], { ttl }) {
      if (key === undefined) refuse("key required");
      const client = await session.connect();
      const request = {
        method: "PUT",
        query: { dir: true, prevExist },
        body: { type: "form", fields: { ttl: ttl > 0 ? ttl : undefined } },
      } as const;
      const response = await requestKeys(client, key, request, {
        ...session.limits(),
        isOnce: prevExist === false,
      });
      if (session.values.output !== "simple") printResponse(response, session.values.output);
    },
  });
}
