/** SRV and A answers over UDP, for one cluster and for hundreds. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "#lib/assert.ts";
import { runDnsperf } from "../dnsperf.ts";
import { findProgram } from "../processes.ts";
import type { Comparison, Report } from "../report.ts";
import { alternate, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { findBaseline } from "../servers/checkout.ts";
import { DNS_PEERS, startDnsPeer } from "../servers/dns.ts";
import { startFilledQuorate } from "../servers/quorate.ts";
import { checkAnswers, listQueries, type PublishedZone, publish } from "../zone.ts";

interface Contender {
  readonly name: string;
  readonly port: number;
  readonly pids: readonly number[];
  readonly zone: PublishedZone;
}

export async function measureDns(run: Run): Promise<Report> {
  const comparisons: Comparison[] = [];
  const missing = new Set<string>();
  // dnsmasq scans SRV records linearly, so measure both a small and a large zone.
  for (const clusters of [1, run.clusters]) comparisons.push(await measureZone(run, clusters, missing));
  return { comparisons, missing: [...missing] };
}

async function measureZone(run: Run, clusters: number, missing: Set<string>): Promise<Comparison> {
  const quorate = await startFilledQuorate(run, `dns-${clusters}-quorate`);
  const zone = await publish(quorate, clusters);
  const contenders: Contender[] = [{ name: "quorate", port: quorate.dnsPort, pids: quorate.pids, zone }];
  for (const [key, peer] of Object.entries(DNS_PEERS)) {
    if (findProgram(peer.program) === undefined) {
      missing.add(`DNS against ${key}: ${peer.program} is not installed (Debian package ${peer.package})`);
      continue;
    }
    const { port, pid } = await startDnsPeer(run, peer, zone, `dns-${clusters}-${key}`);
    contenders.push({ name: `${key} ${peer.version()}`, port, pids: [pid], zone });
  }
  const baseline = findBaseline(run);
  if (baseline !== undefined) {
    // The baseline mints tokens of its own, so its zone has the same shape but other names.
    const other = await startFilledQuorate(run, `dns-${clusters}-${baseline.key}`, undefined, baseline);
    const otherZone = await publish(other, clusters);
    contenders.push({ name: baseline.name, port: other.dnsPort, pids: other.pids, zone: otherZone });
  }
  for (const contender of contenders) await checkAnswers(contender.port, contender.zone, contender.name);

  const title = `DNS, SRV and A in equal parts, ${clusters} cluster${clusters === 1 ? "" : "s"} of three`;
  const measure = async ({ name, port, pids, zone: asked }: Contender, seconds: number) => {
    const queryFile = join(run.folder, "dns-queries");
    writeFileSync(queryFile, `${listQueries(asked).join("\n")}\n`);
    const measured = await runDnsperf(run.processes, { port, queryFile, seconds }, pids);
    printProgress(`  ${title}: ${name} ${Math.round(measured.value)}/s`);
    return measured;
  };
  for (const contender of contenders) await measure(contender, 1);
  const rounds = await alternate(contenders, run.rounds, (contender) => measure(contender, run.seconds));
  return {
    title,
    unit: "answers/s",
    better: "more",
    lines: contenders.map(({ name }, at) => ({
      server: name,
      sample: summarizeRounds(must(rounds[at], () => `no rounds of ${name}`)),
    })),
  };
}
