/** `elect`: campaigns in an election or observes it. Source: etcd `etcdctl/ctlv3/command/elect_command.go`. */

import { create } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { Election } from "#etcd-api/proto/gen/election_pb.ts";
import { RangeResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { boolean, withShort } from "#lib/flags/flags.ts";
import { command } from "../command.ts";
import { CtlError, ExitCode, rejectArguments } from "../exit.ts";
import { holdWithLease } from "../hold-with-lease.ts";
import { GET } from "../printers/keys.ts";
import type { CtlSession } from "../session.ts";

// A retry is safe here, because the same lease means the same candidate.
const CAMPAIGN = { ...Election.method.campaign, idempotency: MethodOptions_IdempotencyLevel.IDEMPOTENT };
const RESIGN = { ...Election.method.resign, idempotency: MethodOptions_IdempotencyLevel.IDEMPOTENT };
const TTL_SECONDS = 60;

export const elect = command({
  usage: "elect <election-name> [proposal]",
  more: "Waits to be elected, prints the proposal, and stays leader until interrupted.",
  flags: { listen: withShort("l", boolean("print each new leader instead of campaigning")) },
  async run(session, args, { listen }) {
    const [name, proposal, ...more] = args;
    if (name === undefined || more.length > 0)
      rejectArguments("elect takes one election name argument and an optional proposal argument");
    if (proposal === undefined && !listen) rejectArguments("no proposal argument but -l not set");
    if (proposal !== undefined && listen) rejectArguments("proposal given but -l is set");
    const election = encodeRawText(name);
    if (proposal === undefined) await observe(session, election);
    else await campaign(session, election, encodeRawText(proposal));
  },
});

async function observe(session: CtlSession, name: Uint8Array): Promise<void> {
  const client = await session.client();
  const signal = session.trapInterrupts();
  try {
    const stream = await client.stream(Election.method.observe, { signal });
    stream.write({ name });
    stream.end();
    for await (const { header, kv } of stream)
      session.print(GET, create(RangeResponseSchema, { header, kvs: kv === undefined ? [] : [kv] }));
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  if (!signal.aborted) throw new CtlError(ExitCode.error, "elect: observer lost");
}

async function campaign(session: CtlSession, name: Uint8Array, value: Uint8Array): Promise<void> {
  await holdWithLease(session, TTL_SECONDS, async ({ lease, signal, keep }) => {
    const { leader } = await session.call(CAMPAIGN, { name, lease, value }, { signal });
    await keep(leader?.key ?? new Uint8Array(), "elect: session expired");
    await session.call(RESIGN, { leader });
  });
}
