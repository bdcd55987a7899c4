/** A gRPC proxy, ours or etcd's: they have the same flags. */
import { freePort } from "../ports.ts";
import type { EtcdBinaries } from "./binaries.ts";
import type { Lab } from "./lab.ts";
import type { Program } from "./program.ts";

export interface GrpcProxy {
  /** `127.0.0.1:23790` */
  readonly address: string;
  readonly url: string;
  readonly program: Program;
}

/** Starts a proxy in front of these members, and waits until it serves. */
export async function startGrpcProxy(
  lab: Lab,
  { etcd, version, command = [] }: EtcdBinaries,
  endpoints: readonly string[],
  flags: readonly string[] = [],
): Promise<GrpcProxy> {
  const address = `127.0.0.1:${await freePort()}`;
  const own = [`--listen-addr=${address}`, `--advertise-client-url=${address}`];
  const args = [...command, "grpc-proxy", "start", ...own, `--endpoints=${endpoints.join(",")}`, ...flags];
  const program = lab.start(`gRPC proxy (${version})`, etcd, args);
  await program.says(/started gRPC proxy/);
  return { address, url: `http://${address}`, program };
}
