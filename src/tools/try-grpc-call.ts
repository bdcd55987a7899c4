/** Tries one gRPC call at a server that may be broken or foreign. */
import { GrpcClient } from "#wire/client/grpc-client.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";

type Options = Pick<ConstructorParameters<typeof GrpcClient>[0], "endpoints" | "tls" | "receiveBytesMax">;

/** Makes the call without retries or a proxy. @returns the error text, or undefined if the call succeeds. */
export async function tryGrpcCall(
  options: Options,
  call: (client: GrpcClient) => Promise<unknown>,
): Promise<string | undefined> {
  const client = new GrpcClient({ ...options, isSecure: false, attemptsMax: 1, ignoresHttpProxy: true });
  try {
    await call(client);
    return undefined;
  } catch (failure) {
    if (failure instanceof RpcError) return failure.message;
    throw failure;
  } finally {
    client.close();
  }
}
