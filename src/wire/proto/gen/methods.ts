/** All methods of etcd's v3 API, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import type { RpcMethodInfo } from "../rpc-method.ts";
import * as rpc from "./rpc.ts";
import * as lock from "./lock.ts";
import * as election from "./election.ts";

export const METHODS: readonly RpcMethodInfo[] = [
  ...Object.values(rpc.KV),
  ...Object.values(rpc.Watch),
  ...Object.values(rpc.Lease),
  ...Object.values(rpc.Cluster),
  ...Object.values(rpc.Maintenance),
  ...Object.values(rpc.Auth),
  ...Object.values(lock.Lock),
  ...Object.values(election.Election),
];
