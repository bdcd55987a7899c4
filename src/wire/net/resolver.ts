/** DNS as bootstrap needs it: the system's resolver, behind an interface that tests can stand in for. */
import dns from "node:dns/promises";
import { isIP } from "node:net";
import { codeOf } from "../../lib/errors.ts";

export interface ServiceRecord {
  /** Lower is asked first. */
  readonly priority: number;
  readonly target: string;
  readonly port: number;
}

export interface NameResolver {
  /** @throws Error, also where there is no record. */
  services(name: string): Promise<readonly ServiceRecord[]>;
  /** At least one, in the system's order. An address is its own. @throws Error. */
  addresses(host: string): Promise<readonly string[]>;
}

export const systemResolver: NameResolver = {
  async services(name) {
    // Through the object: setServers() puts another function there.
    const records = await dns.resolveSrv(name);
    return records.map(({ priority, name: target, port }) => ({ priority, target, port }));
  },
  async addresses(host) {
    if (isIP(host) !== 0) return [host];
    const found = await dns.lookup(host, { all: true, order: "verbatim" });
    return found.map(({ address }) => address);
  },
};

/** What went wrong, in the words of Go's resolver, which etcd's users know. */
export function lookupFailure(host: string, error: unknown): string {
  const code = codeOf(error);
  const why =
    code === "ENOTFOUND" || code === "ENODATA"
      ? "no such host"
      : code === "ESERVFAIL" || code === "EREFUSED"
        ? "server misbehaving"
        : code === "ETIMEOUT" || code === "EAI_AGAIN"
          ? "i/o timeout"
          : error instanceof Error
            ? error.message
            : String(error);
  return `lookup ${host}: ${why}`;
}
