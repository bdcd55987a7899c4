/** `quorate token set`, and the ways to get an owner key, against a whole service. */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import {
  FOLLOW_LOOPBACK,
  foundCluster,
  readStatus,
  startFakeCluster,
} from "#test/unit/discovery/follow/support/fake-peers.ts";
import { startService, writeSecretFile } from "#test/unit/discovery/support/start-service.ts";

const MEMBER = "--member=a=http://10.0.0.1:2380";

/** Runs the `quorate token set` that a text advises, as it is written there. */
function followAdvice(text: string | undefined, url: string) {
  const words = /`quorate (token set [^`]*)`/.exec(text ?? "")?.[1]?.replace("PORT", "4001");
  return runHere(words?.replace("URL", url).split(" ") ?? []);
}

test("token set gives a token its missing client record, as the warning advises", async () => {
  const { url: server, resolver } = await startService();
  const url = await foundCluster(server, await startFakeCluster(1));
  const { domain, warnings } = await readStatus(url);
  await expect(resolver.resolveSrv(`_etcd-client._tcp.${domain}`)).rejects.toThrow("ENODATA");
  expect(await followAdvice(warnings.join(), url)).toMatchObject({
    code: 0,
    stdout: "Setting client-port changed from the default to 4001\n",
  });
  expect(await resolver.resolveSrv(`_etcd-client._tcp.${domain}`)).toMatchObject([{ port: 4001 }]);
  expect((await followAdvice(warnings.join(), url)).stdout).toBe("The token already has these settings\n");
});

test("the settings win over what the service sees, until they are removed as the warning advises", async () => {
  const { url: server } = await startService([FOLLOW_LOOPBACK]);
  const url = await foundCluster(server, await startFakeCluster(1));
  await expect.poll(async () => (await readStatus(url)).observed?.state).toBe("healthy");
  const { stderr } = await runHere(["token", "set", url, "--client-port=5000", "--client-scheme=https"]);
  expect((await readStatus(url)).client_endpoints).toEqual(["https://127.0.0.1:5000"]);
  expect((await followAdvice(stderr, url)).code).toBe(0);
  expect((await readStatus(url)).client_endpoints).toEqual(["http://127.0.0.1:1001"]);

  expect((await runHere(["token", "set", url, "--follow=false"])).stderr).toContain(
    "the client records keep the last members",
  );
  const { observed, client_endpoints } = await readStatus(url);
  expect([observed?.state, client_endpoints]).toEqual(["unobserved", ["http://127.0.0.1:1001"]]);
  await followAdvice(observed?.problem, url);
  await expect.poll(async () => (await readStatus(url)).observed?.state).toBe("healthy");
});

test("new, token set and set-members each set --client-host, and an empty value removes it", async () => {
  const { url: server } = await startService();
  const url = (
    await runHere(["new", `--server=${server}`, MEMBER, "--client-host=advertised"])
  ).stdout.trim();
  expect((await readStatus(url)).settings).toEqual({ "client-host": "advertised" });
  await runHere(["token", "set", url, "--client-host="]);
  expect((await readStatus(url)).settings).toBeUndefined();
  const list = ["token", "set-members", url, "a=http://10.0.0.1:2380"];
  expect((await runHere([...list, "--client-host=advertised"])).stdout).toContain("clients can reach");
  await runHere(list);
  expect((await readStatus(url)).settings).toEqual({ "client-host": "advertised" });
  expect((await runHere(["token", "set", url, "--client-host=a"])).stderr).toContain("peer or advertised");
});

test("token set changes a custom token by its URL", async () => {
  const { url: server } = await startService();
  const url = `${server}/v2/keys/discovery/abc`;
  await fetch(`${url}/_config/size?value=3`, { method: "PUT" });
  expect((await runHere(["token", "set", url, "--client-port=4001"])).code).toBe(0);
  expect((await readStatus(url)).settings).toEqual({ "client-port": 4001 });
});

test("bad settings and signed tokens get a clear error", async () => {
  const { url: server, admin } = await startService();
  const { url } = await admin.create({ size: 3 });
  expect((await runHere(["token", "set", url])).code).toBe(2);
  expect((await runHere(["token", "set", url, "--client-scheme=ftp"])).stderr).toContain("http or https");
  expect((await runHere(["token", "set", url, "--follow", "false"])).stderr).toContain("--FLAG=false");
  for (const query of ["", "srv-name=a", "domain=a.example.com"])
    expect((await fetch(`${url}?${query}`, { method: "PATCH" })).status).toBe(400);
  const signed = await admin.create({ size: 3, signed: true });
  await expect(admin.setSettings(signed.url, { follow: false })).rejects.toThrow("a signed token");
  await expect(admin.issueOwnerKey(signed.url)).rejects.toThrow("a signed token");
  for (const flag of ["--follow=false", "--client-host=advertised", "--owner-key"])
    expect((await runHere(["new", `--server=${server}`, "--signed", flag])).code).toBe(2);
});

test("new --owner-key gets a key from any service, which then locks edits by URL", async () => {
  const { url: server } = await startService();
  const file = join(createTemporaryFolder(), "owner.key");
  const create = (...flags: string[]) =>
    runHere(["new", `--server=${server}`, `--owner-key-file=${file}`, ...flags]);
  expect((await create()).stderr).toContain("add --owner-key");
  const url = (await create("--owner-key", "--follow=false")).stdout.trim();
  expect((await readStatus(url)).settings).toEqual({ follow: false });
  const set = ["token", "set", url, "--follow"];
  expect((await runHere(set)).stderr).toContain("needs the owner key");
  expect((await fetch(url, { method: "DELETE" })).status).toBe(401);
  expect((await runHere([...set, `--server=${server}`, `--access-key-file=${file}`])).code).toBe(0);
  const custom = await fetch(`${server}/v2/keys/mine/_config/size?value=3&owner-key=true`, { method: "PUT" });
  expect(custom.headers.get("x-quorate-owner-key")).toMatch(/^[0-9a-f]{48}$/);
});

test("an idempotent repeat returns the same owner key, and never adds one", async () => {
  const { url: server } = await startService();
  const token = { size: 3, idempotencyKey: "5d1c9e07b3a84f62c07e91ab48d3f625", ownerKey: true };
  const client = new DiscoveryClient(server);
  const first = await client.create(token);
  expect(first.ownerKey).toMatch(/^[0-9a-f]{48}$/);
  expect(await client.create(token)).toEqual(first);

  const keyFile = writeSecretFile("9b7e41d0c6f35a28e1d04c97b2a6f853");
  const args = ["new", `--server=${server}`, MEMBER, `--idempotency-key-file=${keyFile}`];
  const { stdout } = await runHere(args);
  expect(await runHere([...args, "--owner-key"])).toEqual({
    code: 1,
    stdout,
    stderr: expect.stringContaining("quorate token issue-key"),
  });
});

test("token issue-key gives an existing token a key, and only replaces one with --replace", async () => {
  const { url: server, admin, adminFlags } = await startService();
  const { url } = await admin.create({ size: 3 });
  const issue = (...flags: string[]) => runHere(["token", "issue-key", url, ...adminFlags, ...flags]);
  const edit = (key: string) => new DiscoveryClient(server, { key }).setSettings(url, { clientPort: 4001 });
  const old = (await issue()).stdout.trim();
  await edit(old);
  await expect(new DiscoveryClient(server, { key: old }).issueOwnerKey(url)).rejects.toThrow("admin key");
  expect(await issue()).toMatchObject({ code: 1, stderr: expect.stringContaining("--replace") });
  const file = join(createTemporaryFolder(), "owner.key");
  expect(await issue("--replace", `--owner-key-file=${file}`)).toMatchObject({
    code: 0,
    stdout: `Owner key saved in ${file}\n`,
  });
  expect(statSync(file).mode & 0o777).toBe(0o600);
  await edit(readFileSync(file, "utf8").trim());
  await expect(edit(old)).rejects.toThrow("not valid");
});
