/** A node whose bcrypt addon does not load, as on a platform that has none. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { getFreePort } from "#test/support/ports.ts";
import { QUORATE, ROOT, run } from "#test/unit/cli/support/command.ts";
import { startInFolder } from "#test/unit/cli/support/start-in-folder.ts";

const NO_BCRYPT = "this member cannot hash or check passwords, because @node-rs/bcrypt did not load";
const HIDE_ADDON = `
  const { dlopen } = process;
  process.dlopen = (module, file) => {
    if (/bcrypt[^/]*$/.test(file)) throw new Error("no such file");
    dlopen(module, file);
  };`;

test("a node without the bcrypt addon serves keys, and explains why it rejects a password", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-addon-"));
  writeFileSync(join(cwd, "hide.cjs"), HIDE_ADDON);
  const url = `http://127.0.0.1:${await getFreePort()}`;
  const peerUrl = `http://127.0.0.1:${await getFreePort()}`;
  const flags = [
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
  ];
  const env = { ...process.env, NODE_OPTIONS: "--require ./hide.cjs" };
  const readLog = startInFolder(cwd, QUORATE, ["node", "--enable-v2", ...flags], env);
  await expect.poll(readLog).toContain("ready to serve");

  const send = (method: string, path: string, body: object): Promise<Response> =>
    fetch(url + path, { method, body: JSON.stringify(body) });
  const v3 = await send("POST", "/v3/auth/user/add", { name: "a", password: "p" });
  expect(await v3.text()).toContain(NO_BCRYPT);
  const v2 = await send("PUT", "/v2/auth/users/a", { user: "a", password: "p" });
  expect(v2.status).toBe(500);
  await expect.poll(readLog).toContain(`"internal-server-error":"${NO_BCRYPT}`);
  expect((await send("POST", "/v3/kv/put", { key: "YQ==" })).status).toBe(200);
});

// The state machine turns only an RpcError into a rejection. Any other error stops the member before it can diverge.
test("hashing a password of an etcd 3.4 proposal without the bcrypt addon throws an EnvironmentError", async () => {
  const file = JSON.stringify(join(ROOT, "src/etcd-core/state/auth/bcrypt.ts"));
  const { stderr } = await run(process.execPath, [
    "-e",
    `${HIDE_ADDON} require(${file}).hashPassword("p", 4)`,
  ]);
  expect(stderr).toContain(`EnvironmentError: ${NO_BCRYPT}`);
});
