/** `quorate serve` from this checkout or from the baseline: durable, without rate limits, and without following. */
import { getRepeatedly } from "../h2load.ts";
import { findFreePort } from "../processes.ts";
import { createServerFolder, type Run } from "../run.ts";
import { THIS_CHECKOUT } from "./checkout.ts";
import type { Etcd } from "./etcd.ts";

export interface Quorate {
  readonly url: string;
  readonly dnsPort: number;
  readonly zone: string;
  readonly pids: readonly number[];
  readonly stop: () => Promise<void>;
}

const ZONE = "discovery.internal";

/**
 * @param name The name of the data folder or key prefix. Each subject uses its own, so that it starts with an empty registry.
 * @param store The etcd that holds the registry. The default is SQLite.
 */
export async function startQuorate(
  run: Run,
  name: string,
  store?: Etcd,
  checkout = THIS_CHECKOUT,
  moreFlags: Readonly<Record<string, string>> = {},
): Promise<Quorate> {
  const httpPort = await findFreePort();
  const dnsPort = await findFreePort();
  const url = `${"--cert-file" in moreFlags ? "https" : "http"}://127.0.0.1:${httpPort}`;
  const flags: Readonly<Record<string, string>> = {
    "--listen-http": url,
    "--public-url": url,
    "--listen-dns": `127.0.0.1:${dnsPort}`,
    "--dns-zone": ZONE,
    ...(store === undefined
      ? { "--data-dir": createServerFolder(run, name) }
      : { "--store": "etcd", "--store-endpoints": store.url, "--store-prefix": `/${name}/` }),
    "--wait-timeout": "10m",
    "--rate-limit": "0",
    "--client-limit": "0",
    "--dns-rate-limit": "0",
    // Most members are made up, so the service must not connect to them. Versions before 0.9 never do.
    ...(/ 0\.[0-8]\./.test(checkout.name) ? {} : { "--follow": "off" }),
    ...moreFlags,
  };
  const { pid, stop } = await run.processes.start(
    "server",
    checkout.program,
    ["serve", ...Object.entries(flags).flat()],
    async () => (await fetch(`${url}/health`)).ok,
  );
  return { url, dnsPort, zone: ZONE, pids: [pid], stop };
}

/** Like `startQuorate`, but it also creates the tokens of `--prefill`. */
export async function startFilledQuorate(
  run: Run,
  name: string,
  store?: Etcd,
  checkout = THIS_CHECKOUT,
): Promise<Quorate> {
  const quorate = await startQuorate(run, name, store, checkout);
  if (run.prefill > 0) await getRepeatedly(run.processes, `${quorate.url}/new?size=3`, run.prefill);
  return quorate;
}
