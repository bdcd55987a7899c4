/** Starts the whole service from its flags, in the test's own process. */

import { Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { startSession } from "#discovery/http/console/sign-in.ts";
import type { ConsoleOptions } from "#discovery/http/context.ts";
import { startServing } from "#discovery/server.ts";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { serveV3 } from "#test/unit/node/api/v3/support/serve.ts";

export const ADMIN_KEY = "admin-secret-0123456789";

export function writeSecretFile(content: string): string {
  const file = join(createTemporaryFolder(), "secret");
  writeFileSync(file, `${content}\n`, { mode: 0o600 });
  return file;
}

/**
 * The service has free ports and an admin key named `ops`, and stops when the test ends. Most tests make up their members,
 * so it only looks at them with a flag such as `--follow=127.0.0.0/8`.
 */
export async function startService(flags: readonly string[] = [], consoleOptions: ConsoleOptions = {}) {
  const keyFile = writeSecretFile(`ops ${ADMIN_KEY}`);
  const options = readServeOptions(flags, {
    QUORATE_LISTEN_HTTP: "http://127.0.0.1:0",
    QUORATE_LISTEN_DNS: "127.0.0.1:0",
    QUORATE_DATA_DIR: createTemporaryFolder(),
    QUORATE_ADMIN_KEY: keyFile,
    QUORATE_FOLLOW: "off",
  }) as ServeOptions;
  const service = await startServing(options, silentLogger, consoleOptions);
  onTestFinished(() => service.close());
  const [url = ""] = service.httpAddresses;
  const resolver = new Resolver();
  resolver.setServers(service.dnsAddresses);
  return {
    url,
    resolver,
    urls: service.httpAddresses,
    dns: { host: "127.0.0.1", port: Number(service.dnsAddresses[0]?.split(":")[1]) },
    data: options.data,
    admin: new DiscoveryClient(url, { key: ADMIN_KEY }),
    adminFlags: [`--server=${url}`, `--access-key-file=${keyFile}`],
  };
}

/** Returns the console's overview, as an admin sees it. */
export async function readConsole(url: string): Promise<string> {
  const [cookie = ""] = startSession(url, "ops", ADMIN_KEY).split(";");
  return (await fetch(`${url}/admin`, { headers: { cookie } })).text();
}

/** Serves etcd's API from memory until the test ends. */
export async function startStore() {
  const store = await serveV3();
  onTestFinished(() => store.close());
  const url = `http://${store.address}`;
  return { url, api: store.api, flags: ["--store=etcd", `--store-endpoints=${url}`] };
}
