/** The journal only records changes of tokens, so it cannot bring a secondary up to date after a change of settings. */

import dnsPacket from "dns-packet";
import { expect, test } from "vitest";
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { decode } from "./support/ask.ts";
import { tcp } from "./support/running-server.ts";

const ZONE = "discovery.internal";
const FLAGS = [
  "--listen-http=http://127.0.0.1:0",
  "--listen-dns=127.0.0.1:0",
  "--dns-allow-transfer=127.0.0.1",
];

/** Runs the service for one request for the changes since a serial. */
async function transfer(flags: readonly string[], since: number): Promise<{ serial: number; type: string }> {
  const service = await startServing(
    readServeOptions([...FLAGS, ...flags], {}) as ServeOptions,
    silentLogger,
  );
  try {
    const client = await tcp({ host: "127.0.0.1", port: Number(service.dnsAddresses[0]?.split(":")[1]) });
    const query = dnsPacket.encode({
      type: "query",
      questions: [{ name: ZONE, type: "IXFR" }],
      authorities: [{ type: "SOA", name: ZONE, data: { mname: ZONE, rname: ZONE, serial: since } }],
    });
    const response = must(await client.ask(query), () => "the service has closed the connection");
    const [first, second] = decode(response).answers ?? [];
    client.close();
    if (first?.type !== "SOA" || second === undefined) throw new Error(`no transfer since serial ${since}`);
    return { serial: first.data.serial ?? 0, type: second.type === "SOA" ? "the changes" : "the whole zone" };
  } finally {
    await service.close();
  }
}

test.for([
  ["--dns-rate-limit=100", "the changes"],
  ["--dns-client-port=4001", "the whole zone"],
  [`--dns-zone=${ZONE},inner.${ZONE}`, "the whole zone"],
  ["--dns-allow-domain=example.com", "the whole zone"],
  ["--dns-name-server=ns.example.com", "the whole zone"],
  ["--dns-name-server-address=192.0.2.53", "the whole zone"],
  ["--dns-caa=none", "the whole zone"],
  ["--contact=ops@example.com", "the whole zone"],
] as const)("after a restart with %s, a secondary gets %s", async ([flag, type]) => {
  const dataDir = `--data-dir=${createTemporaryFolder()}`;
  const { serial } = await transfer([dataDir], 0);
  expect(await transfer([dataDir, flag], serial)).toMatchObject({ type });
});
