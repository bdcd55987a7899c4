/** Log entries and database records of etcd 3.5.16 survive decoding and encoding unchanged. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decodeRole, decodeUser, encodeRole, encodeUser } from "#wire/proto/gen/auth.ts";
import { decodeKeyValue, encodeKeyValue } from "#wire/proto/gen/kv.ts";
import { encodeInternalRaftRequest } from "#wire/proto/gen/raft-internal.ts";
import { decodePayload } from "#wire/proto/payload.ts";
import { encodeRequest } from "#wire/proto/request-codec.ts";

const again: Readonly<Record<string, (bytes: Uint8Array) => Uint8Array>> = {
  log(bytes) {
    const payload = decodePayload(bytes);
    if (payload.type === "empty") return new Uint8Array(0);
    return payload.type === "v3"
      ? encodeInternalRaftRequest(payload.request)
      : encodeRequest(payload.request);
  },
  "mvccpb.KeyValue": (bytes) => encodeKeyValue(decodeKeyValue(bytes)),
  "authpb.User": (bytes) => encodeUser(decodeUser(bytes)),
  "authpb.Role": (bytes) => encodeRole(decodeRole(bytes)),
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
