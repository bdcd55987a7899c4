/** `quorate token purge --min-rejections` finds an attacker only if the limits report whom they reject. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const ADMIN_KEY = "k".repeat(32);
const REQUESTS = 20;

test.for(["--rate-limit", "--client-limit"])(
  "the admin API lists a network that %s has rejected",
  async (limit) => {
    const folder = createTemporaryFolder();
    const keyFile = join(folder, "admin.key");
    writeFileSync(keyFile, `ops ${ADMIN_KEY}`, { mode: 0o600 });
    const flags = [
      "--listen-http=http://127.0.0.1:0",
      "--listen-dns=127.0.0.1:0",
      "--trust-proxy=127.0.0.1",
      "--follow=off",
      `--data-dir=${folder}`,
      `--admin-key=${keyFile}`,
      `${limit}=1`,
    ];
    const service = await startServing(readServeOptions(flags, {}) as ServeOptions, silentLogger);
    onTestFinished(() => service.close());
    const [url] = service.httpAddresses;
    const tokenUrl = await (await fetch(`${url}/new`)).text();

    const target = limit === "--rate-limit" ? `${url}/new` : `${tokenUrl}?wait=true&recursive=true`;
    const headers = { "X-Forwarded-For": "192.0.2.1" };
    const responses = await Promise.all(Array.from({ length: REQUESTS }, () => fetch(target, { headers })));
    const rejections = responses.filter(({ ok }) => !ok).length;
    for (const { body } of responses) await body?.cancel();
    expect(rejections).toBeGreaterThan(0);

    const storage = await fetch(`${url}/admin/storage`, {
      headers: { Authorization: `Bearer ${ADMIN_KEY}` },
    });
    expect(await storage.json()).toMatchObject({
      networks: expect.arrayContaining([expect.objectContaining({ network: "192.0.2.0/24", rejections })]),
    });
  },
);
