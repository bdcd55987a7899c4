/** A changed default never takes a zone, a port or custom tokens from a registry's tokens. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { checkDefaults, describeServed } from "#discovery/config/changed-defaults.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { startStore } from "./support/start-service.ts";

const PUBLIC = "--public=quorate.test";
const LOCAL = ["--listen-http=http://127.0.0.1:0", "--listen-dns=127.0.0.1:0", "--follow=off"];
const OLD_ZONE =
  /names in discovery\.internal.*--dns-zone discovery\.internal,d\.quorate\.test`.*--dns-zone d\.quorate\.test`/;

const readOptions = (...flags: string[]) => must(readServeOptions(flags, {}), () => "no options");
const createToken = (url: string) => fetch(`${url}/new`);

async function serveOnce(flags: string[], use?: (url: string) => Promise<unknown>): Promise<void> {
  const service = await startServing(readOptions(...LOCAL, ...flags), silentLogger);
  await use?.(service.httpAddresses[0] ?? "");
  await service.close();
}

test.for(["sqlite", "etcd"])(
  "with %s, --public keeps a zone that has tokens until a flag drops it",
  async (store) => {
    const flags = [
      `--data-dir=${createTemporaryFolder()}`,
      ...(store === "etcd" ? (await startStore()).flags : []),
    ];
    await serveOnce(flags, createToken);
    await expect(serveOnce([...flags, PUBLIC])).rejects.toThrow(OLD_ZONE);
    await expect(serveOnce([...flags, PUBLIC])).rejects.toThrow(OLD_ZONE);
    await serveOnce([...flags, PUBLIC, "--dns-zone=discovery.internal,d.quorate.test"]);
    await serveOnce([...flags, PUBLIC, "--dns-zone=d.quorate.test"]);
    await serveOnce([...flags, PUBLIC]);
    await expect(serveOnce([...flags, "--public=other.test"])).rejects.toThrow("names in d.quorate.test");
  },
);

test("a registry without live tokens starts with any defaults", async () => {
  const data = `--data-dir=${createTemporaryFolder()}`;
  await serveOnce([data], async (url) => fetch(await (await createToken(url)).text(), { method: "DELETE" }));
  await expect(serveOnce([data, PUBLIC])).resolves.toBeUndefined();
});

test("a registry that remembers nothing was private if it has no generated admin key", async () => {
  const folder = createTemporaryFolder();
  const flags = [`--data-dir=${folder}`, PUBLIC];
  const forget = () => new Database(join(folder, "registry.db")).exec("DELETE FROM activity").close();
  await serveOnce(flags, createToken);
  forget();
  await serveOnce(flags);
  forget();
  rmSync(join(folder, "admin.key"));
  await expect(serveOnce(flags)).rejects.toThrow(OLD_ZONE);
  await expect(serveOnce(flags)).rejects.toThrow(OLD_ZONE);
});

test("a copy remembers the zones of its source", async () => {
  const [from, to, store] = [createTemporaryFolder(), createTemporaryFolder(), await startStore()];
  await serveOnce([`--data-dir=${from}`, "--dns-zone=etcd.test"], createToken);
  await runHere(["registry", "copy", `--from=${from}`, `--to=${store.url}`]);
  await runHere(["registry", "copy", `--from=${store.url}`, `--to=${to}`]);
  for (const flags of [store.flags, [`--data-dir=${to}`]])
    await expect(serveOnce(flags)).rejects.toThrow("names in etcd.test");
});

test("--public only drops custom tokens if a flag says so", async () => {
  const flags = [`--data-dir=${createTemporaryFolder()}`, "--dns-zone=etcd.test"];
  const body = new URLSearchParams({ value: "3" });
  await serveOnce(flags, (url) =>
    fetch(`${url}/v2/keys/discovery/mine/_config/size`, { method: "PUT", body }),
  );
  await expect(serveOnce([...flags, PUBLIC])).rejects.toThrow("`--allow-custom-tokens`");
  await serveOnce([...flags, PUBLIC, "--allow-custom-tokens=false"]);
});

test("no default moves the DNS port, unless the operator had chosen it on loopback", async () => {
  const check = (before: string[], now: string[]) =>
    checkDefaults(describeServed(readOptions(...before)), readOptions(...now), (kind) =>
      Promise.resolve(kind === "any"),
    );
  const zone = "--dns-zone=discovery.internal";
  await expect(check([], [PUBLIC, zone])).rejects.toThrow(
    /DNS at 127.0.0.1:8053.*--listen-dns '?127.0.0.1:8053,/,
  );
  await check([], [PUBLIC, zone, "--listen-dns=127.0.0.1:8053"]);
  await expect(check(["--listen-dns=0.0.0.0:53"], [])).rejects.toThrow("DNS at 0.0.0.0:53");
  await check([], [PUBLIC, "--listen-dns="]);
  await check(["--listen-dns=127.0.0.1:5353"], []);
});
