import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import { expect, onTestFinished, test } from "vitest";
import { formatTokenList } from "#cli/commands/token/text.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { quorate, serveHttp } from "#test/unit/cli/support/command.ts";
import { openHarness } from "#test/unit/discovery/http/harness.ts";
import type { TokenSummary } from "#wire/discovery/admin-api.ts";

const formatRowWithProblem = (problem: string): string => {
  const token = {
    hash: "0123456789ab",
    state: "waiting",
    size: 3,
    registered: 1,
    created_at: "1970-01-01",
    problem,
    advice: "give each member a unique --name",
  };
  return formatTokenList([token as TokenSummary], 0).split("\n")[1] ?? "";
};

test("the token list shows the cause of a rejection without its remedy, and cuts a long cause", () => {
  const cause = 'rejected 10.0.1.11: the name "infra1" is taken by http://10.0.1.10:2380';
  expect(formatRowWithProblem(cause).endsWith(cause)).toBe(true);
  expect(formatRowWithProblem("x".repeat(1000))).toMatch(/ x{100}…$/);
});

test.for(["extend --by=1h", "delete", "show --json"])(
  "token %s does not let the service control the terminal",
  async (command) => {
    const text = "\u001b[2J\u009b2J\u202e";
    const details = {
      hash: text,
      token: text,
      url: text,
      label: text,
      state: text,
      summary: text,
      created_at: text,
      expires_at: text,
      size: 1,
      registered: 0,
      missing: 1,
      client_port: 2379,
      permanent: false,
      lifetime: "",
      members: [],
      waiting: [],
      warnings: [],
      refusals: [],
    };
    const service = await serveHttp((_request, response) => response.end(JSON.stringify(details)));
    onTestFinished(service.close);
    const folder = mkdtempSync(join(tmpdir(), "quorate-token-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, "key"), "k".repeat(32));
    const flags = ["--server", service.url, "--access-key-file", join(folder, "key")];
    const { stdout } = await quorate(["token", ...command.split(" "), "a", ...flags]);
    expect(stdout).toContain(String.raw`\u001b[2J\u009b2J\u202e`);
    expect(stdout.replaceAll("\n", "")).not.toMatch(/\p{C}/u);
  },
);

test("token purge cleans up after the large networks that token networks shows, but only with --yes", async () => {
  const adminKeyFile = join(createTemporaryFolder(), "key");
  writeFileSync(adminKeyFile, `ops ${"k".repeat(32)}`);
  const { app, discovery, clock } = await openHarness({ access: { adminKeyFile } });
  const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false });
  const service = await serveHttp((request, response) => void listener(request, response));
  onTestFinished(service.close);
  const create = (from: string, size: number) => discovery.create({ size, caller: { from } });
  await Promise.all([create("192.0.2.1", 1), create("198.51.100.1", 15), create("2001:db8::1", 15)]);
  clock.now += 3_600_000;
  const run = async (...args: string[]) =>
    (await quorate(["token", ...args, "--server", service.url, "--access-key-file", adminKeyFile])).stdout;
  expect(await run("purge", "--larger-than=10")).toContain("This would delete 2 tokens and 0 tombstones");
  for (const from of ["192.0.2.1", "198.51.100.1", "198.51.100.2", "2001:db8::1", "2001:db8::2"])
    discovery.storage.countRejection(from, "rate-limit");
  expect(await run("purge", "--min-rejections=2", "--newer-than=2h", "--yes")).toContain(
    "Deleted 2 tokens and 0 tombstones",
  );
  expect(await run("networks")).toMatch(
    /^NETWORK.*\n192\.0\.2\.0\/24 .* 1\n(.* 0 B\S* +2\n){2}\n.* are free\n$/i,
  );
});

test("token purge only selects the tokens that match all of its filters", async () => {
  const adminKeyFile = join(createTemporaryFolder(), "key");
  writeFileSync(adminKeyFile, `ops ${"k".repeat(32)}`);
  const { app, discovery, clock } = await openHarness({ access: { adminKeyFile } });
  const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false });
  const service = await serveHttp((request, response) => void listener(request, response));
  onTestFinished(service.close);
  // One token for each combination, so that an ignored filter lets another token through.
  for (const _age of ["6h", "4h", "2h"]) {
    for (const from of ["192.0.2.1", "192.0.3.1", "198.51.100.1"])
      for (const label of ["spam", "production"])
        await discovery.create({ size: 1, label, caller: { from } });
    clock.now += 2 * 3_600_000;
  }
  for (const from of ["192.0.2.1", "198.51.100.1"]) discovery.storage.countRejection(from, "rate-limit");

  const filters = [
    "--network=192.0.2.0/24,192.0.3.0/24",
    "--min-rejections=1",
    "--label=spam",
    "--older-than=3h",
    "--newer-than=5h",
  ];
  const access = ["--server", service.url, "--access-key-file", adminKeyFile];
  expect(await quorate(["token", "purge", ...filters, ...access])).toMatchObject({
    stderr: "",
    stdout: expect.stringContaining("This would delete 1 token and"),
  });
});

test("token set-member sends a key only to --server, and remove-member cannot delete the token", async () => {
  const { app } = await openHarness({ access: { requireOwnerKey: true }, getDomain: () => "d.test" });
  const listener = getRequestListener(app.fetch);
  const service = await serveHttp((request, response) => void listener(request, response));
  onTestFinished(service.close);
  const keyFile = join(createTemporaryFolder(), "owner.key");
  const server = `--server=${service.url}`;
  const created = await quorate([
    "new",
    server,
    "--member=a=http://10.0.0.1:2380",
    `--owner-key-file=${keyFile}`,
  ]);
  const url = created.stdout.trim();
  const add = ["token", "set-member", url, "b=http://10.0.0.2:2380"];
  const key = `--access-key-file=${keyFile}`;
  expect((await quorate(add)).stderr).toMatch(/needs the owner key.*--access-key-file/);
  expect((await quorate([...add, key])).stderr).toContain(`add --server ${service.url}`);
  expect((await quorate(["token", "remove-member", url, "..", key, server])).code).toBe(2);
  expect((await quorate([...add, key, server])).stdout).toContain(
    "`etcdctl member add b --learner --peer-urls http://b.d.test:2380`",
  );
  expect((await quorate(["token", "remove-member", url, "a", key, server])).stdout).toContain(
    "`etcdctl member remove ID`",
  );
});
