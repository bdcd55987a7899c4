import { Duplex } from "node:stream";
import { expect, test } from "vitest";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { valuesOf } from "#lib/flags/parse.ts";
import { makeMirror } from "#tools/ctl/v3/commands/make-mirror.ts";
import type { V3Session } from "#tools/ctl/v3/session.ts";
import { EventType, newEvent, newKeyValue } from "#wire/proto/gen/kv.ts";
import { newRangeResponse, newWatchResponse, type TxnRequest } from "#wire/proto/gen/rpc.ts";

test("a range that was deleted at once may have more keys than a transaction takes", async () => {
  const events = Array.from({ length: 200 }, (_, at) =>
    newEvent({ type: EventType.delete, kv: newKeyValue({ key: utf8Encode(`k${at}`), modRevision: 7 }) }),
  );
  const told = [newWatchResponse({ events }), newWatchResponse({ canceled: true, cancelReason: "enough" })];
  const from = {
    call: () => Promise.resolve(newRangeResponse()),
    stream: () => {
      const stream = Duplex.from(told);
      return Promise.resolve(Object.assign(stream, { write: () => true, cancel: () => stream.destroy() }));
    },
  };
  const sizes: number[] = [];
  const to = {
    call: (_rpc: unknown, { success }: TxnRequest) => Promise.resolve(sizes.push(success.length)),
  };
  const session = { open: () => Promise.resolve(to), connect: () => Promise.resolve({ client: from }) };
  const values = valuesOf(makeMirror.flags, new Map());
  const mirroring = makeMirror.run(session as unknown as V3Session, ["there:2379"], values, undefined);
  await expect(mirroring).rejects.toThrow("enough");
  expect(sizes).toEqual([128, 72]);
});
