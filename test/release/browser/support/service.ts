/** Runs the discovery service in this process as `quorate serve` does, and registers members with real requests. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { getStoreFlags } from "#test/support/test-store.ts";

export interface Service {
  readonly url: string;
  readonly dataDir: string;
  /** Creates a token, and returns its discovery URL. */
  createToken(query: string): Promise<string>;
  /** Registers as etcd does. @param at Determines the member's ID and address. */
  register(discoveryUrl: string, name: string, at: number, address?: string): Promise<void>;
  /** Imitates a process restart on the same registry. */
  restart(meanwhile?: (dataDir: string) => Promise<void>): Promise<Service>;
  close(): Promise<void>;
}

export function startService(flags: readonly string[] = []): Promise<Service> {
  return serve(mkdtempSync(join(tmpdir(), "quorate-pages-")), flags);
}

async function serve(data: string, flags: readonly string[]): Promise<Service> {
  const anyPort = flags.some((flag) => flag.startsWith("--listen-http"))
    ? []
    : ["--listen-http=http://127.0.0.1:0"];
  const argv = [...anyPort, "--listen-dns=127.0.0.1:0", ...getStoreFlags(data), ...flags];
  // The members are made up, so the service only looks at them if a flag says so.
  const options = must(readServeOptions(argv, { QUORATE_FOLLOW: "off" }), () => "asked for help");
  const serving = await startServing(options, silentLogger);
  const url = must(serving.httpAddresses[0], () => "listens nowhere");
  return {
    url,
    dataDir: data,
    createToken: async (query) => (await fetch(`${url}/new?${query}`)).text(),
    async register(discoveryUrl, name, at, address = `10.0.1.${10 + at}:2380`) {
      const response = await fetch(`${discoveryUrl}/${(0xa0 + at).toString(16)}?prevExist=false`, {
        method: "PUT",
        body: new URLSearchParams({ value: `${name}=http://${address}` }),
      });
      if (response.status !== 201) throw new Error(await response.text());
    },
    async restart(meanwhile) {
      await serving.close();
      await meanwhile?.(data);
      return serve(data, flags);
    },
    async close() {
      await serving.close();
      rmSync(data, { recursive: true, force: true });
    },
  };
}
