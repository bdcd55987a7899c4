/** etcd's two proxies for the v3 API. The gateway forwards TCP connections, and grpc-proxy forwards calls. */
import { GrpcConnection } from "../load/grpc-connection.ts";
import { checkServing } from "../load/v3-calls.ts";
import { findFreePort, type Running } from "../processes.ts";
import { createServerFolder, type Run } from "../run.ts";
import type { Certificate } from "./certificate.ts";
import type { Node, NodeKind } from "./nodes.ts";

export type EtcdProxy = "gateway" | "grpc-proxy";

/**
 * Starts a proxy for a cluster of one, and resolves when it forwards.
 * @param certificate For a member with TLS. The gateway does not need it, because it leaves TLS to the member.
 */
export async function startEtcdProxy(
  run: Run,
  { program }: NodeKind,
  type: EtcdProxy,
  member: Node,
  certificate?: Certificate,
): Promise<Running & { readonly url: string }> {
  const port = await findFreePort();
  const address = `127.0.0.1:${port}`;
  const url = `${new URL(member.url).protocol}//${address}`;
  const flags = {
    gateway: { "--endpoints": new URL(member.url).host },
    "grpc-proxy": {
      "--endpoints": member.url,
      "--advertise-client-url": address,
      "--data-dir": createServerFolder(run, `${type}-${port}`),
      ...(certificate && {
        ...certificate.flags,
        "--cacert": certificate.caFile,
        // It cannot start with a CA alone.
        "--cert": certificate.flags["--cert-file"],
        "--key": certificate.flags["--key-file"],
      }),
    },
  };
  const args = [type, "start", "--listen-addr", address, ...Object.entries(flags[type]).flat()];
  const isForwarding = async (): Promise<boolean> => {
    using connection = await GrpcConnection.open(url);
    await checkServing(connection);
    return true;
  };
  return { ...(await run.processes.start("server", program, args, isForwarding)), url };
}
