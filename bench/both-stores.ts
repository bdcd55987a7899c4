/** Repeats a measurement with the registry in SQLite and in etcd. */
import type { Report, Row } from "./report.ts";
import { printProgress, type Run } from "./run.ts";
import { type Checkout, listCheckouts } from "./servers/checkout.ts";
import { type Etcd, findEtcdVersion, startEtcd } from "./servers/etcd.ts";

/**
 * Runs `measure` with each store, for this checkout and for the baseline, and reports a table for each.
 * @param measure Gets the name of the folder in which its store keeps the data, the version to start, and the etcd if there is one.
 */
export async function withBothStores(
  run: Run,
  subject: string,
  measure: (run: Run, name: string, checkout: Checkout, etcd?: Etcd) => AsyncIterable<Row>,
): Promise<Report> {
  const hasEtcd = findEtcdVersion() !== undefined;
  const checkouts = listCheckouts(run);
  const tables = [];
  for (const store of hasEtcd ? ["sqlite", "etcd"] : ["sqlite"]) {
    for (const checkout of checkouts) {
      const name = `${subject}-${store}-${checkout.key}`;
      const etcd = store === "etcd" ? await startEtcd(run, name) : undefined;
      const rows: Row[] = [];
      for await (const row of measure(run, name, checkout, etcd)) {
        printProgress(`  ${name}: ${JSON.stringify(row)}`);
        rows.push(row);
      }
      tables.push({ title: `growth of ${subject}, --store ${store}, ${checkout.name}`, rows });
      await run.processes.stopAll();
    }
  }
  const missing = hasEtcd ? [] : [`${subject} in etcd: etcd is not installed (Debian package etcd-server)`];
  return { comparisons: [], tables, missing };
}
