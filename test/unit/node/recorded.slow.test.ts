/** Replays the data and traffic of etcd 3.6 and 3.7 into whole members. See recorded/README.md. */
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { parseMembers } from "#etcd-api/peers/member-json.ts";
import { DowngradeRequest_DowngradeAction } from "#etcd-api/proto/gen/rpc_pb.ts";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { must } from "#lib/assert.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import type { RunningNode } from "#node/member/start.ts";
import { getHashKv } from "#node/peer/hash-http.ts";
import { MessageDecoder } from "#node/peer/streams/message-stream.ts";
import { MsgAppDecoder } from "#node/peer/streams/msgapp-stream.ts";
import type { StreamDecoder } from "#node/peer/streams/stream-codec.ts";
import { encodeMessage } from "#raft/codecs/raftpb.ts";
import type { Message } from "#raft/message.ts";
import { failIfBootstrapped, Lab, type MemberSlot, waitUntil, write } from "./member/running.ts";

let lab: Lab;
let place: MemberSlot;
beforeEach(async () => {
  lab = new Lab();
  place = await lab.reserveSlot("leader");
});
afterEach(() => lab.end());

const fetchText = async (path: string): Promise<string> => (await fetch(place.peerUrl + path)).text();

function* decodeMessages(frames: Uint8Array, decoder: StreamDecoder): Generator<Message> {
  decoder.push(frames);
  for (let m = decoder.next(); m !== undefined; m = decoder.next()) if (m.to !== 0n) yield m;
}

describe.for([
  ["3.6.14", "3.5"],
  ["3.7.1", "3.6"],
] as const)("etcd %s", ([version, previous]) => {
  const folder = join(import.meta.dirname, "recorded", version);
  const readRecorded = (name: string): Buffer => gunzipSync(readFileSync(join(folder, `${name}.gz`)));
  const readRecordedNumber = (name: string): string =>
    new RegExp(`"${name}":(\\d+)`).exec(String(readRecorded("hashkv.json")))?.[1] ?? "";
  const clusterId = BigInt(readRecordedNumber("cluster_id"));
  const leaderId = BigInt(readRecordedNumber("member_id"));
  const members = parseMembers(String(readRecorded("members.json"))) ?? [];
  const learnerId = must(
    members.find(({ isLearner }) => isLearner),
    () => "no learner was recorded",
  ).id;

  function unpack(dataDir: string): void {
    for (const name of globSync("member/*/*", { cwd: folder }).map((path) => path.replace(/\.gz$/, ""))) {
      mkdirSync(dirname(join(dataDir, name)), { recursive: true });
      writeFileSync(join(dataDir, name), readRecorded(name));
    }
  }

  async function expectRecordedState({ v3 }: RunningNode): Promise<void> {
    await waitUntil(() => v3.node.machine.kv.revision === Number(readRecordedNumber("revision")));
    const hash = await getHashKv(place.peerUrl, 0, clusterId, { tls: undefined, timeoutMs: 60_000 });
    expect(hash).toMatchObject({ hash: Number(readRecordedNumber("hash")) });
    expect(await fetchText("/version")).toBe(String(readRecorded("version.json")));
    expect(v3.node.serverVersion).toBe(version);
  }

  test("a member starts from etcd's recorded data directory, and leads a downgrade", async () => {
    unpack(place.dataDir);
    const node = await lab.start(place, failIfBootstrapped, ["--experimental-downgrade-check-time=50ms"]);
    await node.ready;
    await expectRecordedState(node);
    await expect(write(node, "key", "value")).rejects.toThrow(`is running as etcd ${version}`);

    await node.v2.removeMember(learnerId);
    const { downgrades } = node.v3;
    expect(await downgrades.downgrade(DowngradeRequest_DowngradeAction.CANCEL, "")).toBe(version.slice(0, 3));
    await downgrades.downgrade(DowngradeRequest_DowngradeAction.ENABLE, previous);
    await expect.poll(() => fetchText("/downgrade/enabled")).toBe("false");
    await node.stop();
    const older = await lab.start(place, failIfBootstrapped, [`--cluster-version=${previous}`]);
    await older.ready;
    expect(older.v2.clusterVersion).toBe(`${previous}.0`);
  });

  test("a new member reaches the same keys and buckets from etcd's recorded snapshot and streams", async () => {
    const node = await lab.start(place, () => ({ memberId: learnerId, clusterId, isNew: false, members }));
    const headers = {
      "X-Server-From": leaderId.toString(16),
      "X-Server-Version": version,
      "X-Etcd-Cluster-Id": clusterId.toString(16),
    };
    const post = async (path: string, body: Uint8Array): Promise<void> =>
      expect((await fetch(place.peerUrl + path, { method: "POST", headers, body })).status).toBe(204);
    await post("/raft/snapshot", readRecorded("snapshot"));
    for (const m of [
      ...decodeMessages(readRecorded("msgapp"), new MsgAppDecoder(learnerId, leaderId, 2 ** 20)),
      ...decodeMessages(readRecorded("message"), new MessageDecoder(2 ** 20)),
    ])
      await post("/raft", encodeMessage(m));
    await expectRecordedState(node);
    expect(await fetchText("/members")).toBe(String(readRecorded("members.json")));
    await expect(write(node, "key", "value")).rejects.toThrow(`runs etcd ${version}`);

    unpack(lab.dir);
    const theirs = BboltReader.open(join(lab.dir, "member/snap/db"));
    for (const bucket of ["members", "cluster", "meta"] as const) {
      const ours = (): unknown =>
        node.v3.node.machine.backend.entries(bucket).map(([key, value]) => [key, decodeLatin1(value)]);
      await expect
        .poll(ours)
        .toEqual(
          [...theirs.items(bucket)].map(({ key, value }) => [key, value].map((bytes) => decodeLatin1(bytes))),
        );
    }
    theirs.close();
  });
});
