/** The limits on incoming snapshots. test/unit/node/peer/snapshot-sender.slow.test.ts covers the rest of the receiver. */
import { createServer, request } from "node:http";
import { expect, test } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { SnapshotReceiver } from "#node/peer/snapshot-receiver.ts";
import { PeerStats } from "#node/peer/stats.ts";
import { MessageEncoder } from "#node/peer/streams/message-stream.ts";
import { TransportContext } from "#node/peer/transport-context.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { MessageType, NO_BYTES, raftMessage } from "#raft/message.ts";
import { encodeFrame } from "./support/codec.ts";
import { GOOD, sendRequest } from "./support/request.ts";
import { listen } from "./support/serve.ts";
import { Recorder } from "./support/wire.ts";

const snapshot = { index: 7, term: 2, confState: EMPTY_CONF_STATE, data: NO_BYTES };
const FRAME = encodeFrame(new MessageEncoder(), raftMessage(MessageType.snap, 3n, 1n, 2, { snapshot }));

/** Starts a receiver that accepts databases of at most 1 MiB. */
async function startReceiver(
  sink: Recorder,
): Promise<{ readonly port: number; readonly begun: () => number }> {
  let begun = 0;
  const local = new TransportContext({
    memberId: 1n,
    clusterId: 1n,
    peerUrls: [],
    sink,
    tls: undefined,
    dialTimeoutMs: 30_000,
    stats: new PeerStats(1n, "m", 0),
    logger: silentLogger,
  });
  const receiver = new SnapshotReceiver(local, 1024 * 1024);
  const server = createServer((incoming, response) => {
    const respond = async (): Promise<void> => {
      const received = receiver.receive(incoming, "bbolt");
      begun += 1;
      sink.notifyWaiters();
      const { status, text } = await received;
      response.shouldKeepAlive = false;
      response.writeHead(status).end(text);
    };
    void respond();
  });
  return { port: await listen(server), begun: () => begun };
}

test("the snapshot receiver rejects a database over the size limit", async () => {
  const sink = new Recorder();
  const service = await startReceiver(sink);
  const most = Buffer.concat([FRAME, new Uint8Array(1024 * 1024)]);
  expect(await sendRequest(service, "POST", "/", GOOD, most)).toMatchObject({ status: 204 });
  const more = Buffer.concat([most, new Uint8Array(1024 * 1024)]);
  expect(await sendRequest(service, "POST", "/", GOOD, more)).toMatchObject({
    status: 500,
    body: "failed to save KV snapshot (the database is longer than 1048576 bytes)",
  });
  expect(sink.delivered).toHaveLength(1);
});

test("the snapshot receiver rejects a fifth concurrent transfer", async () => {
  const sink = new Recorder();
  const service = await startReceiver(sink);
  const senders = Array.from({ length: 4 }, () => {
    const outgoing = request({ host: "127.0.0.1", port: service.port, method: "POST", agent: false });
    outgoing.on("error", () => undefined);
    outgoing.write(FRAME.subarray(0, 5));
    return outgoing;
  });
  await sink.waitUntil("all four", () => service.begun() === 4);
  const respond = await sendRequest(service, "POST", "/", GOOD, FRAME);
  expect(respond).toMatchObject({ status: 503, body: "too many concurrent incoming snapshots" });
  for (const outgoing of senders) outgoing.destroy();
});
