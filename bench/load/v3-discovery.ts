/**
 * Plays a bootstrap with the calls of etcd's v3 discovery client. The members start together, each on its own connection.
 * Source: etcd server/etcdserver/api/v3discovery/discovery.go.
 */
import { randomUUID } from "node:crypto";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { KV, WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { computeMemberId } from "../zone.ts";
import { checkEqual } from "./check.ts";
import { GrpcConnection } from "./grpc-connection.ts";
import type { Http1Connection } from "./http1-connection.ts";
import { awaitEvents, call } from "./v3-calls.ts";

const toKey = (token: string, path: string): Buffer => Buffer.from(`/_etcd/registry/${token}/${path}`);
const toText = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

/** Gets a token from a discovery service. */
export async function requestToken(connection: Http1Connection, size: number): Promise<string> {
  const { body } = await connection.get(`/new?size=${size}`);
  return body.slice(body.lastIndexOf("/") + 1);
}

/** Creates a token in a plain etcd, as etcd's documentation tells an operator to. */
export async function writeToken(connection: GrpcConnection, size: number): Promise<string> {
  const token = randomUUID();
  await call(connection, KV.method.put, {
    key: toKey(token, "_config/size"),
    value: Buffer.from(String(size)),
  });
  return token;
}

/** @throws EnvironmentError if a call fails, or if a member sees anything but the members that registered. */
export async function discoverWithV3(url: string, token: string, size: number): Promise<void> {
  const peerUrls = Array.from({ length: size }, (_, at) => `http://10.0.0.${10 + at}:2380`);
  const values = peerUrls.map((peerUrl, at) => `infra${at}=${peerUrl}`);
  const members = { key: toKey(token, "members"), rangeEnd: toKey(token, "membert") };

  const readCluster = async (connection: GrpcConnection) => {
    const { kvs } = await call(connection, KV.method.range, { key: toKey(token, "_config/size") });
    checkEqual("the size of a token", toText(kvs[0]?.value), String(size));
    return call(connection, KV.method.range, members);
  };
  const join = async (peerUrl: string, at: number): Promise<void> => {
    using connection = await GrpcConnection.open(url);
    await readCluster(connection);
    const key = toKey(token, `members/${computeMemberId(peerUrl, token)}`);
    await call(connection, KV.method.put, { key, value: Buffer.from(values[at] ?? "") });
    const { header, kvs } = await readCluster(connection);
    const seen = kvs.map(({ value }) => toText(value));
    if (seen.length < size) {
      const request = { ...members, startRevision: (header?.revision ?? 0n) + 1n };
      await awaitEvents(connection, request, size - seen.length, (response) => {
        for (const { kv } of decodeMessage(WatchResponseSchema, response).events)
          seen.push(toText(kv?.value));
      });
    }
    checkEqual("the members of a token", seen.toSorted().join(), values.toSorted().join());
  };
  await Promise.all(peerUrls.map(join));
}
