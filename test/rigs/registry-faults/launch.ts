/** Starts main.ts in its own network and process namespaces. When it ends, the kernel ends everything that it started. */

import { join } from "node:path";
import { UsageError } from "#lib/errors.ts";
import { etcd35, type Found, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { type Certificate, makeAuthority } from "#test/support/lab/certificates.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { ADMIN_PATH, probeMachines } from "#test/support/lab/machine.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { LOGS, runInLab } from "#test/support/lab/rig/run.ts";
import { BALANCER_ADDRESSES } from "./site.ts";

export interface RunOptions {
  readonly length: "short" | "long";
  readonly seed: number;
  /** No round of faults begins after this time. There is always one. */
  readonly minutes: number;
  /** The folder for the logs and the history of a failed run. */
  readonly logs: string;
  readonly certificate: Certificate;
}

const ISOLATE = [...UNSHARE, "--pid", "--kill-child", "--mount-proc"];

export const registryFaultsNeed: Found<unknown> = requireBoth(
  requireBoth(findProgram("haproxy"), findProgram("nginx")),
  requireBoth(etcd35, probeMachines(ISOLATE)),
);

export async function launchRegistryFaults(
  lab: Lab,
  options: Omit<RunOptions, "certificate">,
): Promise<Program> {
  const { ca, ...authority } = await makeAuthority(lab);
  const names = ["DNS:discovery.example.com", ...BALANCER_ADDRESSES.map((address) => `IP:${address}`)];
  const run: RunOptions = { ...options, certificate: await authority.issue("discovery", names) };
  const main = [process.execPath, join(import.meta.dirname, "main.ts"), JSON.stringify(run)];
  const env = {
    PATH: ADMIN_PATH,
    TMPDIR: lab.dir,
    NODE_EXTRA_CA_CERTS: ca,
    SSL_CERT_FILE: ca,
    GRPC_DEFAULT_SSL_ROOTS_FILE_PATH: ca,
    NO_PROXY: "*",
    no_proxy: "*",
  };
  // The members' timeouts are real, so other tests must not starve the site. Without root, nice only prints a warning.
  return lab.start("registry faults", "nice", ["-n", "-10", "unshare", ...ISOLATE, ...main], { env });
}

/** `npm run soak -- --of registry`. Returns whether the run has passed. */
export function soakRegistry({ seed, minutes }: Pick<RunOptions, "seed" | "minutes">): Promise<boolean> {
  if (registryFaultsNeed.type === "missing") throw new UsageError(registryFaultsNeed.reason);
  const again = `npm run soak -- --of registry --seed ${seed} --minutes ${minutes}`;
  return runInLab({ again }, async (lab) => {
    const program = await launchRegistryFaults(lab, { length: "long", seed, minutes, logs: LOGS });
    program.follow((output) => process.stdout.write(output));
    const { code, signal } = await program.exited;
    if (code !== 0) throw new Error(`the run ended with ${signal ?? code}`);
  });
}
