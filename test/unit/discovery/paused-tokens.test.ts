/** A token that was waiting in a backup cannot found a second cluster. */
import { copyFileSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { startService, startStore } from "./support/start-service.ts";

async function register(url: string, n: number): Promise<number> {
  const body = new URLSearchParams({ value: `m${n}=http://10.0.0.${n}:2380` });
  return (await fetch(`${url}/a${n}`, { method: "PUT", body })).status;
}

/** Backs up a service with an unused token, a half-full one, a complete one and a DNS token. */
async function backUp() {
  const service = await startService();
  const create = async (query: string) =>
    new URL(await (await fetch(`${service.url}/new?${query}`)).text()).pathname;
  const [unused, half, complete] = [await create("size=1"), await create("size=2"), await create("size=1")];
  const dns = await create("member=m1=http://10.0.0.1:2380");
  for (const path of [half, complete]) await register(service.url + path, 1);
  const file = join(createTemporaryFolder(), "backup.db");
  await runHere(["registry", "backup", `--data-dir=${service.data}`, file]);
  return { service, file, unused, half, complete, dns };
}

/** Each way returns the flags of the restored service. */
const RESTORES: Record<string, (file: string, ...more: string[]) => Promise<string[]>> = {
  "in place"(file) {
    const data = createTemporaryFolder();
    copyFileSync(file, join(data, "registry.db"));
    return Promise.resolve([`--data-dir=${data}`]);
  },
  async "to a directory"(from, ...more) {
    const data = createTemporaryFolder();
    expect((await runHere(["registry", "copy", `--from=${from}`, `--to=${data}`, ...more])).code).toBe(0);
    return [`--data-dir=${data}`];
  },
  async "to etcd"(from, ...more) {
    const { url, flags } = await startStore();
    expect((await runHere(["registry", "copy", `--from=${from}`, `--to=${url}`, ...more])).code).toBe(0);
    return flags;
  },
};

test.for(Object.entries(RESTORES))(
  "after a restore %s, waiting tokens take no founders until they are reopened",
  async ([, restore]) => {
    const { file, unused, half, complete, dns } = await backUp();
    const flags = await restore(file);
    const { url } = await startService(flags);
    expect(await (await fetch(`${url}${unused}?status`)).text()).toContain("quorate registry reopen");
    expect([await register(url + unused, 1), await register(url + half, 2)]).toEqual([403, 403]);
    // A founder may repeat, a proxy may join, a list may change, and a new token is open.
    expect([await register(url + half, 1), await register(url + complete, 2)]).toEqual([201, 201]);
    const body = new URLSearchParams({ url: "http://10.0.0.9:2380" });
    expect((await fetch(`${url}${dns}/members/m1`, { method: "PUT", body })).status).toBe(200);
    expect(await register(await (await fetch(`${url}/new`)).text(), 1)).toBe(201);

    const reopen = (what: string) => runHere(["registry", "reopen", what, ...flags]);
    expect((await reopen(url + unused)).stdout).toBe("Reopened 1 token\n");
    expect([await register(url + unused, 1), await register(url + half, 2)]).toEqual([201, 403]);
    expect((await reopen(url + complete)).code).toBe(1);
    expect((await reopen("--all")).stdout).toBe("Reopened 1 token\n");
    expect(await register(url + half, 2)).toBe(201);
  },
);

test.for(["to a directory", "to etcd"])(
  "a copy %s with --reopen pauses nothing, but one of a live source does",
  async (way) => {
    const { service, file, unused } = await backUp();
    const moved = await startService(await RESTORES[way]?.(file, "--reopen"));
    const live = await startService(await RESTORES[way]?.(service.data, "--live"));
    expect([await register(moved.url + unused, 1), await register(live.url + unused, 1)]).toEqual([201, 403]);
  },
);

test("a start that dies after it has opened a backup leaves the pause to the next", async () => {
  const { file, unused } = await backUp();
  const data = createTemporaryFolder();
  await runHere(["registry", "copy", `--from=${file}`, `--to=${data}`, "--reopen"]);
  const mark = join(data, "registry.db.restored");
  writeFileSync(mark, "");
  const { url } = await startService([`--data-dir=${data}`]);
  expect([await register(url + unused, 1), existsSync(mark)]).toEqual([403, false]);
});

test("doctor says how to reopen a paused token, and not to start its members", async () => {
  const { file, unused } = await backUp();
  const { url } = await startService(await RESTORES["in place"]?.(file));
  await register(url + unused, 1);
  const { code, stdout } = await runHere(["doctor", url + unused]);
  expect([code, stdout.match(/fix:/g)?.length]).toEqual([1, 1]);
  expect(stdout).toMatch(/registry\s+reopen/);
});

test("reopening says what it needs", async () => {
  const reopen = (...args: string[]) =>
    runHere(["registry", "reopen", `--data-dir=${createTemporaryFolder()}`, ...args]);
  expect((await reopen()).stderr).toContain("either a token or --all");
  expect((await reopen("--all")).stderr).toContain("start the service");
});
