/** Writes one key again and again, over connections that are kept or that carry one request each. */
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { KV, PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { callUnread, GrpcConnection } from "./grpc-connection.ts";
import { Http1Connection } from "./http1-connection.ts";
import { type Load, Meter, type Result } from "./work.ts";

export interface ProxyLoad extends Pick<Load, "url" | "clients" | "seconds" | "warmUpSeconds"> {
  readonly api: "v2" | "gRPC";
  readonly connections: "kept" | "new";
}

interface Client {
  write(): Promise<unknown>;
  close(): void;
}

const VALUE = "0123456789abcdef".repeat(4);
const PUT_PATH = getMethodPath(KV.method.put);
const PUT = encodeMessage(PutRequestSchema, { key: Buffer.from("bench"), value: Buffer.from(VALUE) });

export async function writeThroughProxy(load: ProxyLoad): Promise<Result> {
  const meter = new Meter(load);
  const keepWriting = async (): Promise<void> => {
    const kept = load.connections === "kept" ? await connect(load) : undefined;
    let startedAt: number;
    do {
      startedAt = performance.now();
      const client = kept ?? (await connect(load));
      await client.write();
      if (client !== kept) client.close();
    } while (meter.record(startedAt, performance.now()));
    kept?.close();
  };
  await Promise.all(Array.from({ length: load.clients }, keepWriting));
  return meter.result;
}

async function connect({ api, url }: ProxyLoad): Promise<Client> {
  if (api === "v2") {
    const http = new Http1Connection(new URL(url));
    return { write: () => http.put("/v2/keys/bench", `value=${VALUE}`), close: () => http.close() };
  }
  const grpc = await GrpcConnection.open(url);
  return { write: () => callUnread(grpc, PUT_PATH, PUT), close: () => grpc.close() };
}
