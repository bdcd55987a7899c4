import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import { expect, onTestFinished, test } from "vitest";
import { formatTokenList } from "#cli/commands/token/text.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import type { CreatedToken } from "#discovery-api/client/client-types.ts";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import type { TokenSummary } from "#discovery-api/messages/admin-api.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { serveHttp } from "#test/unit/cli/support/command.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { openHarness } from "#test/unit/discovery/http/harness.ts";
import { startService, writeSecretFile } from "#test/unit/discovery/support/start-service.ts";

async function serveHarness(options: Parameters<typeof openHarness>[0]) {
  const harness = await openHarness(options);
  const listener = getRequestListener(harness.app.fetch, { overrideGlobalObjects: false });
  const service = await serveHttp((request, response) => void listener(request, response));
  onTestFinished(service.close);
  return { ...harness, url: service.url };
}

async function openService() {
  const adminKeyFile = join(createTemporaryFolder(), "key");
  writeFileSync(adminKeyFile, `ops ${"k".repeat(32)}`);
  const service = await serveHarness({ access: { adminKeyFile }, allowedDomains: ["example.com"] });
  const runToken = (...args: string[]) =>
    runHere(["token", ...args, "--server", service.url, "--access-key-file", adminKeyFile]);
  return { ...service, runToken };
}

const formatRowWithProblem = (problem: string): string => {
  const token = {
    hash: "0123456789ab",
    kind: "open",
    state: "waiting",
    size: 3,
    registered: 1,
    proxy_count: 0,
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
      kind: "open",
      state: text,
      summary: text,
      created_at: text,
      expires_at: text,
      size: 1,
      registered: 0,
      proxy_count: 0,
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
    const { stdout } = await runHere(["token", ...command.split(" "), "a", ...flags]);
    expect(stdout).toContain(String.raw`\u001b[2J\u009b2J\u202e`);
    expect(stdout.replaceAll("\n", "")).not.toMatch(/\p{C}/u);
  },
);

test("token purge cleans up after the large networks that token networks shows, but only with --yes", async () => {
  const { discovery, clock, runToken } = await openService();
  const create = (from: string, size: number) => discovery.create({ size, caller: { from } });
  await Promise.all([create("192.0.2.1", 1), create("198.51.100.1", 15), create("2001:db8::1", 15)]);
  clock.now += 3_600_000;
  const run = async (...args: string[]) => (await runToken(...args)).stdout;
  expect(await run("purge", "--larger-than=10")).toContain("This would delete 2 tokens and 0 tombstones");
  for (const from of ["192.0.2.1", "198.51.100.1", "198.51.100.2", "2001:db8::1", "2001:db8::2"])
    discovery.storage.countRejection(from, "rate-limit");
  expect(await run("purge", "--min-rejections=2", "--newer-than=2h", "--yes")).toContain(
    "Deleted 2 tokens and 0 tombstones",
  );
  expect(await run("networks")).toMatch(
    /^NETWORK.*\n192\.0\.2\.0\/24 .* 1\n(.* 0 B\S* +2\n){2}\n.* are free\n$/i,
  );
  expect((await run("networks", "--limit=1")).match(/\/(?:24|48)/g)).toHaveLength(1);
});

test("token purge only selects the tokens that match all of its filters", async () => {
  const { discovery, clock, runToken } = await openService();
  // One token for each combination, so that an ignored filter lets another token through.
  for (const _age of ["6h", "4h", "2h"]) {
    for (const from of ["192.0.2.1", "192.0.3.1", "198.51.100.1"])
      for (const label of ["spam", "production"])
        await discovery.create({ size: 1, settings: { label }, caller: { from } });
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
  expect(await runToken("purge", ...filters)).toMatchObject({
    stderr: "",
    stdout: expect.stringContaining("This would delete 1 token and"),
  });
});

test("token purge --silent-for selects a cluster that has been silent that long, and no other token", async () => {
  const { discovery, registry, clock, runToken } = await openService();
  await discovery.create({ size: 1 });
  const gone = await discovery.create({
    size: 1,
    members: [{ name: "m1", peerUrl: "http://10.0.0.1:2380" }],
  });
  const down = ["http://10.0.0.1:2380"];
  const lists = { members: [], reached: down, down, foreign: [], absent: [] };
  const observation = { ...lists, state: "silent", isSynced: true, seenAt: clock.now } as const;
  await registry.update(gone.token, () => ({ result: undefined, states: [{ ...gone, observation }] }));
  clock.now += 3_600_000;
  const preview = async (duration: string) =>
    (await runToken("purge", `--silent-for=${duration}`, "--include-protected")).stdout;
  expect(await preview("2h")).toBe("No token matches\n");
  expect(await preview("1h")).toMatch(
    /This would delete 1 token and .*cannot be undone.*\n.*`quorate token list --state silent`/,
  );
});

test("token purge keeps a token that was created with a key, unless --include-protected is set", async () => {
  const { discovery, clock, runToken } = await openService();
  const { token } = await discovery.create({ size: 1, caller: { from: "192.0.2.1", keyName: "team" } });
  clock.now += 3_600_000;
  expect((await runToken("purge", "--older-than=1h", "--yes")).stderr).toContain("keeps 1 protected token");
  const preview = await runToken("purge", "--older-than=1h", "--include-protected");
  expect(preview.stderr).toContain("without a label, this can include the tokens of production clusters");
  expect((await discovery.tokens.find(token)).type).toBe("live");
  await runToken("purge", "--older-than=1h", "--include-protected", "--yes");
  expect((await discovery.tokens.find(token)).type).not.toBe("live");
});

test.for([
  ["--label=b", ["b"]],
  ["--created-by=team", ["a"]],
  ["--domain=a.example.com", ["a"]],
  ["--state=complete", ["b"]],
  ["--refused", ["c"]],
  ["--older-than=1h", ["a", "b"]],
  ["--newer-than=1h", ["c"]],
  ["--limit=3", ["a", "b", "c"]],
  ["--limit=2", ["a", "b"]],
] as const)("token list %s shows the tokens %j", async ([flag, labels]) => {
  const { discovery, clock, createToken, put, runToken } = await openService();
  const caller = { from: "192.0.2.1", keyName: "team" };
  await discovery.create({ size: 1, settings: { label: "a", domain: "a.example.com" }, caller });
  clock.now += 3_600_000;
  await put(`${await createToken("?size=1&label=b")}/a1`, "m=http://10.0.0.1:2380");
  clock.now += 3_600_000;
  await put(`${await createToken("?size=1&label=c")}/a1`, "m=nonsense");
  const { stdout, stderr } = await runToken("list", "--json", flag);
  expect(JSON.parse(stdout)).toMatchObject(labels.map((label) => ({ label })));
  expect(stderr.includes("more tokens match")).toBe(flag === "--limit=2");
});

test("token extend adds --by to the token's lifetime", async () => {
  const { discovery, runToken } = await openService();
  const { token, expiresAt = 0 } = requireOpen(await discovery.create({ size: 1 }));
  await runToken("extend", token, "--by=90s");
  expect(await discovery.tokens.find(token)).toMatchObject({ cluster: { expiresAt: expiresAt + 90_000 } });
});

test.for(["an admin key", "a join URL"])(
  "with %s, token delete needs --yes only for a permanent token",
  async (proof) => {
    const { admin, adminFlags } = await startService(["--dns-allow-domain=example.com"]);
    const signed = proof === "a join URL";
    const remove = (...args: string[]) =>
      runHere(["token", "delete", ...args, ...(signed ? [] : adminFlags)]);
    const expiring = await admin.create({ size: 1, signed });
    const permanent = await admin.create({ size: 1, signed, domain: "a.example.com" });
    await remove(expiring.url);
    expect((await remove(permanent.url)).stderr).toContain("is permanent, and was not deleted");
    expect(await admin.list()).toHaveLength(1);
    await remove(permanent.url, "--yes");
    expect(await admin.list()).toEqual([]);
  },
);

test.for([true, false])("token delete takes the token's owner key (admin API: %s)", async (hasAdminApi) => {
  const access = {
    requireOwnerKey: true,
    ...(hasAdminApi && { adminKeyFile: writeSecretFile(`ops ${"k".repeat(32)}`) }),
  };
  const { url: server } = await serveHarness({ access });
  const client = new DiscoveryClient(server);
  const remove = ({ url, ownerKey = "" }: CreatedToken, ...flags: string[]) =>
    runHere([
      "token",
      "delete",
      new URL(url).pathname.slice(1),
      `--server=${server}`,
      `--access-key-file=${writeSecretFile(ownerKey)}`,
      ...flags,
    ]);
  const permanent = await client.create({ size: 1, members: ["a=http://10.0.0.1:2380"] });
  expect((await remove(permanent)).stderr).toContain("is permanent, and was not deleted");
  expect(await remove({ ...permanent, ownerKey: "0".repeat(48) }, "--yes")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("needs the owner key"),
  });
  expect((await remove(permanent, "--yes")).stdout).toBe("Token deleted\n");
  // The admin API counts an owner key as a wrong key, and limits those.
  for (const _ of [1, 2, 3]) {
    const token = await client.create({ size: 1 });
    expect((await remove(token)).stdout).toBe("Token deleted\n");
    await expect(client.status(`${server}${new URL(token.url).pathname}`)).rejects.toThrow("deleted");
  }
});

test("token restore asks for the URL instead of a hash, and says first that a purged token has no copy", async () => {
  const { runToken } = await openService();
  expect((await runToken("restore", "0123456789ab")).stderr).toContain("give its discovery URL");
  expect((await runToken("restore", "5".repeat(32))).stderr).toMatch(/status 400\W+the service has no copy/);
});

test("new and set-members can be repeated, zone prints the records, and restore undoes a deletion", async () => {
  const { adminFlags } = await startService(["--require-owner-key"]);
  const run = (...args: string[]) => runHere([...args, ...adminFlags]);
  const keyFile = writeSecretFile("5d1c9e07b3a84f62c07e91ab48d3f625");
  const create = (member: string) =>
    run("new", `--member=${member}`, "--client-scheme=https", `--idempotency-key-file=${keyFile}`);
  const url = (await create("a=http://10.0.0.1:2380")).stdout.trim();
  const moved = "a=http://10.0.0.9:2380";
  expect(await create(moved)).toMatchObject({
    stdout: `${url}\n`,
    stderr: expect.stringContaining("was not changed"),
  });

  expect((await run("token", "set-members", url, moved, "--client-port=4001")).stdout).toMatch(
    /^Member a moved: .*\n  1\. if `etcdctl member list`.*Setting client-port changed from the default to 4001\nFor the whole cluster:/s,
  );
  expect((await run("token", "set-members", url, moved)).stdout).toBe(
    "The token already has these members and settings\n",
  );
  const printZone = async () => (await runHere(["token", "zone", url, "etcd.example.org"])).stdout;
  expect(await printZone()).toContain(
    "_etcd-client-ssl._tcp.etcd.example.org. 30 IN SRV 0 1 4001 a.etcd.example.org.\n",
  );
  await run("token", "set-members", url, moved, "--client-port=0", "--client-scheme=");
  const zone = await printZone();
  expect(zone).toContain("_etcd-client._tcp.etcd.example.org. 30 IN SRV 0 1 2379 a.etcd.example.org.\n");

  expect((await run("token", "delete", `${url}/`, "--yes")).stderr).toContain("nothing was deleted");
  await run("token", "delete", url, "--yes");
  expect((await run("token", "restore", url, moved)).stdout).toMatch(
    /^Token \w+ restored: .*\nDNS domain: \S+\n$/,
  );
  expect(await printZone()).toBe(zone);
  await run("token", "delete", url, "--yes");
  expect((await run("token", "restore", url, "--client-port=1")).stderr).toContain("NAME=PEER_URL");
  expect((await run("token", "restore", url)).stdout).toContain("restored");
  expect(await printZone()).toBe(zone);
});

test("restore prints the new owner key of a lost token, with which set-members takes a long list", async () => {
  const { adminFlags, url: server } = await startService(["--require-owner-key"]);
  const token = "5".repeat(32);
  const domain = ["a", "b", "c"].map((letter) => letter.repeat(60)).join(".");
  const members = Array.from({ length: 99 }, (_, at) => `m${at}=http://m${at}.${domain}:2380`);
  const { stdout } = await runHere(["token", "restore", token, ...members.slice(1), ...adminFlags]);
  const [, ownerKey = ""] = /shown only once: (\w+)/.exec(stdout) ?? [];
  const asOwner = [`--server=${server}`, `--access-key-file=${writeSecretFile(ownerKey)}`];
  expect((await runHere(["token", "set-members", token, ...members, ...asOwner])).stdout).toMatch(
    /^Member m0 added/,
  );
});

test.for(["$INCLUDE /etc/passwd\n", "example.org. 30 IN NS evil.test.\n", '{"action":"get"}', ""])(
  "token zone prints nothing if the service responds with %j",
  async (body) => {
    const service = await serveHttp((_request, response) => response.end(body));
    onTestFinished(service.close);
    const result = await runHere(["token", "zone", `${service.url}/${"a".repeat(32)}`, "example.org"]);
    expect(result).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringContaining("sent no DNS records"),
    });
  },
);

test("new --signed rejects --client-scheme, which the cluster's reports would override", async () => {
  const result = await runHere(["new", "--signed", "--client-scheme=https"]);
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining("takes no client scheme") });
});
