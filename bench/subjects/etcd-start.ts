/** Measures the time from requesting a token until three real etcd nodes are healthy. */
import type { Report } from "../report.ts";
import { alternate, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { bootEtcd, findEtcdVersion } from "../servers/etcd.ts";
import {
  explainMissingEtcdDiscovery,
  getEtcdDiscoveryName,
  startEtcdDiscovery,
} from "../servers/etcd-discovery.ts";
import { startQuorate } from "../servers/quorate.ts";

const NAMES = ["infra0", "infra1", "infra2"];
/** Boots are short and vary with etcd's random election timeouts, so each round has several. */
const BOOTS_PER_ROUND = 5;

interface Contender {
  readonly name: string;
  readonly url: string;
}

export async function measureEtcdStart(run: Run): Promise<Report> {
  const version = findEtcdVersion();
  if (version === undefined) {
    const reason = "three etcd from /new to healthy: etcd is not installed (Debian package etcd-server)";
    return { comparisons: [], missing: [reason] };
  }
  const contenders: Contender[] = [{ name: "quorate", url: (await startQuorate(run, "boot-quorate")).url }];
  const reason = explainMissingEtcdDiscovery();
  if (reason === undefined) {
    const { url } = await startEtcdDiscovery(run, "boot-etcd-discovery");
    contenders.push({ name: getEtcdDiscoveryName(), url });
  }

  let boots = 0;
  const rounds = await alternate(contenders, run.rounds * BOOTS_PER_ROUND, async ({ name, url }) => {
    const start = performance.now();
    const discoveryUrl = await (await fetch(`${url}/new?size=${NAMES.length}`)).text();
    const boot = boots++;
    const nodes = await Promise.all(NAMES.map((node) => bootEtcd(run, `boot-${boot}-${node}`, discoveryUrl)));
    const value = (performance.now() - start) / 1000;
    await Promise.all(nodes.map((node) => node.stop()));
    printProgress(`  etcd-start: ${name} ${value.toFixed(2)} s`);
    return { value };
  });
  return {
    comparisons: [
      {
        title: `three etcd ${version} from /new to healthy`,
        unit: "s",
        better: "less",
        lines: contenders.map(({ name }, at) => ({
          server: name,
          sample: summarizeRounds(rounds[at] ?? []),
        })),
      },
    ],
    missing: reason === undefined ? [] : [`etcd-start against ${reason}`],
  };
}
