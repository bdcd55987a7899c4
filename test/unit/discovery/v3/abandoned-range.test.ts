/** The memory budget stops counting a connection when it closes, so nothing may keep it after that. */
import { expect, test, vi } from "vitest";
import { RegistryKv } from "#discovery/v3/kv.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { Slot } from "#lib/limits/fair-slots.ts";
import { Lane } from "#lib/limits/scheduler.ts";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";
import { openClient } from "../http/http2-client.ts";
import { openServer } from "../http/socket.ts";

test("a range stops waiting for its turn when its connection closes", async () => {
  const { createToken, url } = await openServer();
  const folder = `/_etcd/registry${await createToken()}`;
  const range = vi.spyOn(RegistryKv.prototype, "range");
  // The request is read at once, but its next turn never comes.
  vi.spyOn(Lane.prototype, "takeTurn").mockReturnValue(true);
  vi.spyOn(Slot.prototype, "takeTurn").mockReturnValue(false);
  const runLater = vi.spyOn(Lane.prototype, "runLater").mockReturnValue();

  const client = openClient(url);
  const call = client.send("POST", getMethodPath(KV.method.range), null, {
    "content-type": "application/grpc",
  });
  const request = { key: Buffer.from(`${folder}/`), rangeEnd: Buffer.from(`${folder}0`) };
  call.stream.end(message(encodeMessage(KV.method.range.input, request)));
  await expect.poll(() => runLater.mock.calls.length, { interval: 2 }).toBe(1);
  client.session.destroy();
  await expect.poll(() => range.mock.settledResults[0]?.type, { interval: 2 }).toBe("rejected");
});
