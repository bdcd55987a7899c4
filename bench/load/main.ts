/**
 * The load generator: `node bench/load/main.ts JSON`. Prints its result as JSON, or exits with 1 if a call fails.
 */
import { EnvironmentError } from "#lib/errors.ts";
import { repeatBootstraps } from "./bootstraps.ts";
import { fillObjects, runKubernetesLoad } from "./kubernetes.ts";
import { writeThroughProxy } from "./proxy-writes.ts";
import { compact, fill, keepAlive, type Load, type Method, runUnary, watch } from "./work.ts";

export type Work = Method | "watch" | "keepAlive" | "fill";

const LOADS = {
  put: (load: Load) => runUnary("put", load),
  range: (load: Load) => runUnary("range", load),
  serializable: (load: Load) => runUnary("serializable", load),
  txn: (load: Load) => runUnary("txn", load),
  watch: (load: Load) => watch(load),
  keepAlive,
  fill: (load: Load) => fill(load),
  compact,
  fillObjects,
  kubernetes: runKubernetesLoad,
  bootstraps: repeatBootstraps,
  proxyWrites: writeThroughProxy,
};

export type Loads = typeof LOADS;

try {
  const { work, ...load } = JSON.parse(process.argv[2] ?? "") as { readonly work: keyof Loads };
  process.stdout.write(JSON.stringify(await LOADS[work](load as never)));
  process.exit(0);
} catch (error) {
  if (!(error instanceof EnvironmentError)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exit(1);
}
