/**
 * `QUORATE_NAME_SERVER` sets the DNS servers for a node's SRV queries, so that a cluster can bootstrap from a zone that
 * is not delegated yet. Host names still go to the system's resolver.
 */
import { Resolver, setServers } from "node:dns/promises";
import { list } from "#lib/flags/flags.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";

export const NAME_SERVER_FLAGS = {
  DNS: {
    "name-server": list("DNS servers for SRV lookups, instead of the system's", {
      placeholder: "ADDRESS[:PORT]",
      each: parseServer,
    }),
  },
};

/** @throws UsageError for an invalid address. */
export function useNameServers(environment: Environment): void {
  const nameServer = nameServersIn(environment);
  if (nameServer.length > 0) setServers(nameServer);
}

/** @throws UsageError for an invalid address. */
export function nameServersIn(environment: Environment): readonly string[] {
  return parseFlags(NAME_SERVER_FLAGS, [], environment).values.nameServer;
}

function parseServer(given: string): string {
  try {
    new Resolver().setServers([given]);
  } catch (error) {
    throw new Error("expected an IP address such as 127.0.0.1:8053", { cause: error });
  }
  return given;
}
