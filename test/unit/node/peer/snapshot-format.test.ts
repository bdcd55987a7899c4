/** How two members agree on a snapshot's format, and the checksum of the SQLite format. */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { appendChecksum, SNAPSHOT_PATHS, verifyChecksum } from "#node/peer/snapshot-format.ts";
import { MessageEncoder } from "#node/peer/streams/message-stream.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { type Message, MessageType, raftMessage } from "#raft/message.ts";
import { encodeFrame } from "./support/codec.ts";
import { GOOD, sendRequest } from "./support/request.ts";
import { listen } from "./support/serve.ts";
import { openPair, openWire, type Wire } from "./support/wire.ts";

function createSnapshot(from: bigint, to: bigint): Message {
  const data = new Uint8Array(200_000).fill(0x7b);
  return raftMessage(MessageType.snap, from, to, 2, {
    snapshot: { index: 7, term: 2, confState: EMPTY_CONF_STATE, data },
  });
}

async function* readDatabase(offerSqlite: () => Promise<boolean>): AsyncGenerator<Uint8Array> {
  yield Buffer.from((await offerSqlite()) ? "SQLite" : "bbolt");
}

async function send({ transport, sink }: Wire, to: bigint): Promise<string | undefined> {
  const before = sink.snapshots.length;
  transport.sendSnapshot(createSnapshot(1n, to), readDatabase);
  await sink.waitUntil("its end", () => sink.snapshots.length > before);
  return sink.snapshots.at(-1);
}

test("a node gets an SQLite file from another node, but a bbolt file right after a failure", async () => {
  const [one, two] = await openPair();
  two.sink.diskError = new Error("no space left on device");
  expect(await send(one, 2n)).toBe("2 failed");
  two.sink.diskError = undefined;
  expect(await send(one, 2n)).toBe("2 finished");
  expect(await send(one, 2n)).toBe("2 finished");
  expect(two.sink.formats).toEqual(["sqlite", "bbolt", "sqlite"]);
  expect(two.sink.databases.get(7)).toEqual(Buffer.from("SQLite"));
  expect(two.sink.delivered.at(-1)).toEqual(createSnapshot(1n, 2n));
});

test("a program that replaces a node after the offer stores no SQLite file, and then gets bbolt", async () => {
  const stored: string[] = [];
  let isReplaced = false;
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const body = await buffer(request);
    const isOffer = !isReplaced && request.url === SNAPSHOT_PATHS.sqlite;
    const isSnapshot = request.url === "/raft/snapshot";
    if (isOffer) isReplaced = true;
    if (isSnapshot) stored.push(body.subarray(-5).toString());
    response.writeHead(isOffer || isSnapshot ? 204 : 404).end();
  };
  const server = createServer((request, response) => void respond(request, response));
  const one = await openWire(1n);
  one.transport.addPeer(9n, [`http://127.0.0.1:${await listen(server)}`]);
  expect(await send(one, 9n)).toBe("9 failed");
  expect(await send(one, 9n)).toBe("9 finished");
  expect(await send(one, 9n)).toBe("9 finished");
  expect(stored).toEqual(["bbolt", "bbolt"]);
});

test("a node accepts only its own version of the SQLite format", async () => {
  const wire = await openWire(1n);
  for (const method of ["GET", "POST"])
    expect(await sendRequest(wire, method, `${SNAPSHOT_PATHS.sqlite}0`, GOOD)).toMatchObject({ status: 404 });
});

test.for<[string, (body: Buffer) => Buffer]>([
  ["a changed message", (body) => body.fill(0, 1000, 1001)],
  ["a changed database", (body) => body.fill(0, body.length - 5, body.length - 4)],
  ["a missing end", (body) => body.subarray(0, -1)],
])("a snapshot in the SQLite format with %s is neither stored nor delivered", async ([, damage]) => {
  const wire = await openWire(1n);
  const parts = [encodeFrame(new MessageEncoder(), createSnapshot(3n, 1n)), Buffer.from("SQLite")];
  const body = damage(await buffer(appendChecksum(ReadableStream.from(parts))));
  expect(await sendRequest(wire, "POST", SNAPSHOT_PATHS.sqlite, GOOD, body)).toMatchObject({
    status: 500,
    body: "failed to save KV snapshot (the checksum does not match)\n",
  });
  expect([wire.sink.delivered, [...wire.sink.databases]]).toEqual([[], []]);
});

test.for([1, 3, 4, 5, 100])("the checksum is found and removed in chunks of %i bytes", async (size) => {
  const content = Buffer.from("thirteen long");
  const body = await buffer(appendChecksum(ReadableStream.from([content])));
  const chunks = Array.from({ length: Math.ceil(body.length / size) }, (_, at) =>
    body.subarray(at * size, (at + 1) * size),
  );
  expect(await buffer(verifyChecksum(ReadableStream.from(chunks)))).toEqual(content);
});
