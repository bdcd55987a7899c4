/** The system's DNS resolver, behind an interface that tests can fake. */
import dns from "node:dns/promises";
import { isIP } from "node:net";
import { codeOf, messageOf } from "#lib/errors.ts";

export interface ServiceRecord {
  /** Lower values come first. */
  readonly priority: number;
  readonly target: string;
  readonly port: number;
}

export interface NameResolver {
  /** @throws if the lookup fails or finds no record. */
  services(name: string): Promise<readonly ServiceRecord[]>;
  /** Returns at least one address, in the system's order, or throws. An IP address resolves to itself. */
  addresses(host: string): Promise<readonly string[]>;
}

export type AddressResolver = Pick<NameResolver, "addresses">;

export const systemResolver: NameResolver = {
  async services(name) {
    // `setServers()` replaces this method, so it cannot be imported by name.
    const records = await dns.resolveSrv(name);
    return records.map(({ priority, name: target, port }) => ({ priority, target, port }));
  },
  async addresses(host) {
    if (isIP(host) !== 0) return [host];
    const found = await dns.lookup(host, { all: true, order: "verbatim" });
    return found.map(({ address }) => address);
  },
};

/** Describes a failed lookup in Go's wording, which etcd's users know. */
export function lookupFailure(host: string, error: unknown): string {
  return `lookup ${host}: ${LOOKUP_FAILURES[codeOf(error) ?? ""] ?? messageOf(error)}`;
}

const LOOKUP_FAILURES: Readonly<Record<string, string>> = {
  ENOTFOUND: "no such host",
  ENODATA: "no such host",
  ESERVFAIL: "server misbehaving",
  EREFUSED: "server misbehaving",
  ETIMEOUT: "i/o timeout",
  EAI_AGAIN: "i/o timeout",
};
