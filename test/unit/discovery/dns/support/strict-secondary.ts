/** A secondary that is as strict as BIND and Knot, and a primary without sockets for it to ask. */
import assert from "node:assert/strict";
import dnsPacket, { type Answer } from "dns-packet";
import { Responder } from "#discovery/dns/responder.ts";
import { ZoneTransfers } from "#discovery/dns/transfer.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { Networks } from "#lib/networks.ts";
import { decode, encodeQuery } from "./ask.ts";

const ADDRESS = "192.0.2.53";
/** A zone with both tokens and domains, a zone of tokens, and a zone of domains. */
export const ZONES = ["example.com", "discovery.internal", "example.org"] as const;
export const ALLOWED_DOMAINS = [ZONES[0], ZONES[2]];

export function createPrimary(discovery: Discovery, clientPort = 2379): ZoneTransfers {
  const responder = new Responder({
    zones: ZONES.slice(0, 2),
    allowedDomains: ALLOWED_DOMAINS,
    clientPort,
    nameServers: [],
    nameServerAddresses: [ADDRESS],
    tokens: discovery.tokens,
  });
  return new ZoneTransfers({
    responder,
    tokens: discovery.tokens,
    allowed: new Networks([ADDRESS]),
    logger: silentLogger,
  });
}

export class StrictSecondary {
  readonly #zone: string;
  #records = new Set<string>();
  serial: number | undefined;
  /** The size of the last transfer. */
  bytes = 0;

  constructor(zone: string = ZONES[0]) {
    this.#zone = zone;
  }

  get records(): string[] {
    return [...this.#records].toSorted();
  }

  /**
   * Asks for the changes since its serial, or for the whole zone if it has none, and returns what it got.
   * @param onMessage Runs after each message, so that a test can change the registry during a transfer.
   */
  async refresh(
    primary: ZoneTransfers,
    onMessage?: () => Promise<void>,
  ): Promise<"axfr" | "ixfr" | "current"> {
    const answer = primary.answer(this.#encodeQuery(), ADDRESS);
    assert.ok(answer !== undefined);
    const records: Answer[] = [];
    this.bytes = 0;
    for await (const message of answer instanceof Uint8Array ? [answer] : answer) {
      records.push(...(decode(Buffer.from(message)).answers ?? []));
      this.bytes += message.length;
      await onMessage?.();
    }
    const serials = records.flatMap((record) => (record.type === "SOA" ? [record.data.serial] : []));
    if (records.length === 1 && serials.length === 1) return "current";
    const [serial] = serials;
    const isDifference = records[1]?.type === "SOA";
    assert.deepEqual(serials, isDifference ? [serial, this.serial, serial, serial] : [serial, serial]);
    assert.equal(records.at(-1)?.type, "SOA");
    if (!isDifference) this.#records = new Set();
    let isDeleting = false;
    for (const record of records.slice(1, -1)) {
      const text = JSON.stringify(record);
      if (record.type === "SOA") isDeleting = !isDeleting;
      else if (isDeleting) assert.ok(this.#records.delete(text), `cannot delete the missing record ${text}`);
      else {
        assert.ok(!this.#records.has(text), `cannot add the existing record ${text}`);
        this.#records.add(text);
      }
    }
    this.serial = serial;
    return isDifference ? "ixfr" : "axfr";
  }

  /** Checks that it has exactly what a full transfer gives now. */
  async checkAgainst(primary: ZoneTransfers): Promise<void> {
    const fresh = new StrictSecondary(this.#zone);
    await fresh.refresh(primary);
    assert.deepEqual(this.records, fresh.records);
  }

  #encodeQuery(): Buffer {
    const name = this.#zone;
    if (this.serial === undefined) return encodeQuery(name, "AXFR");
    return dnsPacket.encode({
      type: "query",
      questions: [{ name, type: "IXFR" }],
      authorities: [{ type: "SOA", name, data: { mname: name, rname: name, serial: this.serial } }],
    });
  }
}
