/** A cluster whose machines have nothing but a join URL and an address, in a network whose resolver is the service. */
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { STEADY } from "#test/support/lab/cluster.ts";
import type { Finished, Lab, Place } from "#test/support/lab/lab.ts";
import { openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

type Variables = Readonly<Record<string, string>>;

export interface IsolatedCluster {
  readonly place: Place;
  readonly service: Quorate;
  readonly joinUrl: string;
  /** Machine N is infraN, at 10.0.1.N, and has its data in infraN.etcd. */
  readonly machines: readonly Program[];
  /** Starts machine N again. */
  readonly start: (n: number) => Program;
  /** Runs `quorate` with the join URL in its environment. */
  readonly run: (line: string, env?: Variables) => Promise<Finished>;
  /** Like `run`, but requires success. */
  readonly ok: (line: string, env?: Variables) => Promise<string>;
}

/**
 * Starts the machines, and returns without waiting for them to form the cluster.
 * @param getFlags Returns more flags of `quorate join` for an address.
 */
export async function startIsolatedCluster(
  lab: Lab,
  etcd: EtcdBinaries,
  size: number,
  getFlags: (address: string) => readonly string[] = () => [],
): Promise<IsolatedCluster> {
  const addresses = Array.from({ length: size }, (_, at) => `10.0.1.${at + 1}`);
  const namespace = await openNamespace(lab, { addresses, nameserver: "127.0.0.1" });
  // Entering a mount namespace changes the working directory to the root.
  const place: Place = { wrap: (command, args) => namespace.wrap("env", ["-C", lab.dir, command, ...args]) };
  const service = await Quorate.start(lab, { place, port: 8087, dns: "127.0.0.1:53" });
  const joinUrl = await service.newSignedToken(size);
  const withUrl = (env?: Variables) => ({ place, env: { QUORATE_JOIN_URL: joinUrl, ...env } });
  const member = [etcd.etcd, ...(etcd.command ?? []), ...STEADY, "--bcrypt-cost=4"];
  const start = (n: number): Program => {
    const name = `infra${n}`;
    const address = `10.0.1.${n}`;
    const flags = [`--address=${address}`, `--name=${name}`, "--backup-to=backups", ...getFlags(address)];
    return lab.start(name, QUORATE, ["join", ...flags, "--", ...member], withUrl());
  };
  return {
    place,
    service,
    joinUrl,
    machines: addresses.map((_, at) => start(at + 1)),
    start,
    run: (line, env) => lab.run(QUORATE, line.split(" "), withUrl(env)),
    ok: (line, env) => lab.ok(QUORATE, line.split(" "), withUrl(env)),
  };
}
