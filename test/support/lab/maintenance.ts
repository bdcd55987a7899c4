/** Maintenance calls for which etcdctl has no command. */
import { Client, credentials } from "@grpc/grpc-js";

/** Maintenance.Hash: the hash of a member's whole database. */
export async function fetchMaintenanceHash(clientUrl: string): Promise<number> {
  const client = new Client(new URL(clientUrl).host, credentials.createInsecure());
  try {
    const answer = await new Promise<Buffer>((resolve, reject) => {
      client.makeUnaryRequest(
        "/etcdserverpb.Maintenance/Hash",
        () => Buffer.alloc(0),
        (bytes) => bytes,
        null,
        (error, bytes) => (error === null && bytes !== undefined ? resolve(bytes) : reject(error)),
      );
    });
    return readUint32Field(answer, 2);
  } finally {
    client.close();
  }
}

/** Reads a numeric field from a protobuf message whose other fields are all messages. */
function readUint32Field(message: Buffer, field: number): number {
  for (let at = 0; at < message.length;) {
    const tag = message[at] ?? 0;
    let value = 0;
    let shift = 1;
    do {
      at += 1;
      value += ((message[at] ?? 0) & 0x7f) * shift;
      shift *= 128;
    } while (((message[at] ?? 0) & 0x80) !== 0);
    at += 1;
    if (tag >> 3 === field) return value;
    if ((tag & 7) === 2) at += value;
  }
  return 0;
}
