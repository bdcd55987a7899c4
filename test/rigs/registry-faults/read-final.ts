/** Reads a token and its domain at one front end. */
import { NODATA, NOTFOUND, Resolver } from "node:dns/promises";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { type Final, parseToken, type TokenHistory, toEntry } from "./history.ts";
import type { SiteServer } from "./site.ts";

export async function readFinal(
  front: SiteServer,
  { url, domain }: TokenHistory,
): Promise<Final | undefined> {
  const { node } = await eventually(`${front.url} answers`, async () => {
    const response = await fetch(`${front.url}/${parseToken(url)}`);
    const body = observe(await response.json()) as {
      node?: { nodes?: { value: string; createdIndex: number }[] };
    };
    return response.status >= 500 ? undefined : body;
  });
  if (node === undefined) return undefined;
  const entries = (node.nodes ?? []).map(toEntry).toSorted((a, b) => a.index - b.index);
  if (domain === undefined) return { entries };
  return {
    entries,
    published: await eventually("a DNS answer", () => countRecords(front.machine.address, domain)),
  };
}

async function countRecords(server: string, domain: string): Promise<number> {
  const resolver = new Resolver();
  resolver.setServers([server]);
  try {
    return (await resolver.resolveSrv(`_etcd-server._tcp.${domain}`)).length;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === NODATA || code === NOTFOUND) return 0;
    throw error;
  }
}
