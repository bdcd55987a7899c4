/** The v3 API over a cluster of one member in memory, called without a transport. */

import { type MessageInitShape } from "@bufbuild/protobuf";
import { Registry } from "@prometheus-io/client";
import { onTestFinished } from "vitest";
import { Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import { type RequestOpSchema, type TxnRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createV3Api, type V3Api } from "#node/api/v3/api.ts";
import type { V3ApiOptions } from "#node/api/v3/context.ts";
import { callUnary, TestCall } from "./calls.ts";
import {
  AUTH_ENABLE,
  AUTHENTICATE,
  GRANT_PERMISSION,
  GRANT_ROLE,
  RANGE,
  ROLE_ADD,
  USER_ADD,
} from "./methods.ts";
import { TestNode, type TestNodeOptions } from "./node.ts";

export interface Opened {
  readonly api: V3Api;
  readonly node: TestNode;
  readonly registry: Registry;
  readonly logged: string[];
}

type Options = Partial<Omit<V3ApiOptions, "operations" | "tokens" | "registry" | "logger">> & TestNodeOptions;

export function openApi(options: Options = {}): Opened {
  const node = new TestNode(options);
  const registry = new Registry();
  const logged: string[] = [];
  const api = createV3Api({
    clientCertAuth: false,
    bcryptCost: 4,
    maxTxnOps: 128,
    maxRequestBytes: 1_572_864,
    watchProgressMs: 600_000,
    quotaBytes: Number.POSITIVE_INFINITY,
    stopGrpcOnDefrag: false,
    slowCallMs: 300,
    isExtensive: false,
    ...options,
    operations: { node, leases: node, cluster: node, database: node, leadership: node, downgrades: node },
    tokens: node.tokens,
    registry,
    logger: createLogger("debug", (line) => logged.push(line)),
  });
  onTestFinished(() => api.close());
  return { api, node, registry, logged };
}

export const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "latin1"));
export const text = (value: Uint8Array): string => Buffer.from(value).toString("latin1");

export type Op = MessageInitShape<typeof RequestOpSchema>;
export type Txn = MessageInitShape<typeof TxnRequestSchema>;

export const ROOT_PASSWORD = "r";

/** Adds `root`, and `alice`, who may read and write the keys that begin with `a`. Then enables auth. */
export async function enableAuth(api: V3Api): Promise<void> {
  await callUnary(api, USER_ADD, { name: "root", password: ROOT_PASSWORD });
  await callUnary(api, USER_ADD, { name: "alice", password: "a" });
  await callUnary(api, ROLE_ADD, { name: "ofA" });
  const perm = { permType: Permission_Type.READWRITE, key: bytes("a"), rangeEnd: bytes("b") };
  await callUnary(api, GRANT_PERMISSION, { name: "ofA", perm });
  await callUnary(api, GRANT_ROLE, { user: "alice", role: "ofA" });
  await callUnary(api, GRANT_ROLE, { user: "root", role: "root" });
  await callUnary(api, AUTH_ENABLE, {});
}

/** Authenticates a user. Returns a function that creates calls with that user's token. */
export async function logIn(api: V3Api, name: string, password: string): Promise<() => TestCall> {
  const { token } = await callUnary(api, AUTHENTICATE, { name, password });
  return () => new TestCall("", { token });
}

/** Reads the value of a key. */
export async function getValue(api: V3Api, key: string, call?: TestCall): Promise<string | undefined> {
  const { kvs } = await callUnary(api, RANGE, { key: bytes(key) }, call);
  const [kv] = kvs;
  return kv && text(kv.value);
}
