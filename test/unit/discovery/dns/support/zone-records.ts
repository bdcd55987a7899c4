import assert from "node:assert/strict";
import type { Responder } from "#discovery/dns/responder.ts";
import { ZoneContents } from "#discovery/dns/transfer.ts";
import type { Zone } from "#discovery/dns/zone.ts";
import type { RRset } from "#discovery/rules/dns/dns-records.ts";
import type { FakeDiscovery } from "#test/unit/discovery/support/fake-discovery.ts";
import { collectAll } from "#test/unit/discovery/support/make.ts";

/** Returns what a full transfer has between its SOA records. */
export async function listZoneRecords(
  responder: Responder,
  discovery: FakeDiscovery,
  zone: Zone,
): Promise<RRset[]> {
  const contents = new ZoneContents(zone, responder, assert.ifError);
  return (await collectAll(contents.listAll(await discovery.readVersion(assert.ifError)))).flat();
}
