/** Log entries and database records of etcd 3.5.16 survive decoding and encoding unchanged. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { RoleSchema, UserSchema } from "#etcd-api/proto/gen/auth_pb.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { decodePayload } from "#etcd-api/proto/payload.ts";
import { encodeRequest } from "#etcd-api/proto/request-codec.ts";

const again: Readonly<Record<string, (bytes: Uint8Array) => Uint8Array>> = {
  log(bytes) {
    const payload = decodePayload(bytes);
    if (payload.type === "empty") return new Uint8Array(0);
    return payload.type === "v3"
      ? encodeMessage(InternalRaftRequestSchema, payload.request)
      : encodeRequest(payload.request);
  },
  "mvccpb.KeyValue": (bytes) => encodeMessage(KeyValueSchema, decodeMessage(KeyValueSchema, bytes)),
  "authpb.User": (bytes) => encodeMessage(UserSchema, decodeMessage(UserSchema, bytes)),
  "authpb.Role": (bytes) => encodeMessage(RoleSchema, decodeMessage(RoleSchema, bytes)),
};

const lines = readFileSync(join(import.meta.dirname, "golden/etcd-3.5.16.txt"), "utf8")
  .trimEnd()
  .split("\n");

test.each(lines.map((line, at) => [at + 1, ...(line.split(" ") as [string, string])] as const))(
  "golden line %i (%s) of etcd 3.5.16 survives decoding and encoding",
  (_at, kind, hex) => {
    const bytes = new Uint8Array(Buffer.from(hex, "hex"));
    expect(Buffer.from(again[kind]?.(bytes) ?? []).toString("hex")).toBe(hex);
  },
);
