/** Serves `/bench.Empty/Call` with an empty response. Usage: `node grpc-empty.ts quorate|grpc-js PORT`. */
import { createServer } from "node:net";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { GrpcServer } from "#etcd-api/server/server.ts";
import { unary } from "#etcd-api/server/service.ts";
import { silentLogger } from "#lib/log/logger.ts";

const EMPTY = Buffer.alloc(0);
const SERVICE = "bench.Empty";
const METHOD = "Call";

const [, , which, portText] = process.argv;
const port = Number(portText);

if (which === "grpc-js") {
  const server = new Server();
  const definition = {
    [METHOD]: {
      path: `/${SERVICE}/${METHOD}`,
      requestStream: false,
      responseStream: false,
      requestSerialize: (): Buffer => EMPTY,
      requestDeserialize: (bytes: Buffer): Buffer => bytes,
      responseSerialize: (): Buffer => EMPTY,
      responseDeserialize: (bytes: Buffer): Buffer => bytes,
    },
  };
  server.addService(definition, {
    [METHOD]: (_call: unknown, answer: (error: null, message: Buffer) => void): void => answer(null, EMPTY),
  });
  server.bindAsync(`127.0.0.1:${port}`, ServerCredentials.createInsecure(), (error) => {
    if (error !== null) throw error;
  });
} else {
  const grpc = new GrpcServer({
    methods: new Map([
      [
        `/${SERVICE}/${METHOD}`,
        unary(
          () => undefined,
          () => EMPTY,
          () => undefined,
        ),
      ],
    ]),
    limits: { receiveBytesMax: 2_097_152, concurrentStreamsMax: 2 ** 32 - 1 },
    keepalive: { minTimeMs: 5000, intervalMs: 7_200_000, timeoutMs: 20_000 },
    fallback: (socket) => socket.destroy(),
    logger: silentLogger,
  });
  createServer({ noDelay: true }, (socket) => grpc.serve(socket)).listen(port, "127.0.0.1");
}
