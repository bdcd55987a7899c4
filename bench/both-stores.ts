/** Repeats a measurement with the registry in SQLite and in etcd. */
import type { Report, Row } from "./report.ts";
import { printProgress, type Run } from "./run.ts";
import { type Etcd, findEtcdVersion, startEtcd } from "./servers/etcd.ts";

/**
 * Runs `measure` once with each store, and reports the rows of both.
 * @param measure Gets the name of the folder in which its store keeps the data, and the etcd if there is one.
 */
export async function withBothStores(
  run: Run,
  subject: string,
  measure: (run: Run, name: string, etcd?: Etcd) => AsyncIterable<Row>,
): Promise<Report> {
  const hasEtcd = findEtcdVersion() !== undefined;
  const tables = [];
  for (const store of hasEtcd ? ["sqlite", "etcd"] : ["sqlite"]) {
    const name = `${subject}-${store}`;
    const rows: Row[] = [];
    for await (const row of measure(run, name, store === "etcd" ? await startEtcd(run, name) : undefined)) {
      printProgress(`  ${name}: ${JSON.stringify(row)}`);
      rows.push(row);
    }
    tables.push({ title: `growth of ${subject}, --store ${store}`, rows });
    await run.processes.stopAll();
  }
  const missing = hasEtcd ? [] : [`${subject} in etcd: etcd is not installed (Debian package etcd-server)`];
  return { comparisons: [], tables, missing };
}
