/**
 * Anyone who knows a token can use it, so it must not appear in the log at any level, whether a request succeeds or
 * fails.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { startServing } from "#discovery/server.ts";
import { createLogger } from "#lib/log/logger.ts";

test("a token never appears in the log", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-secrets-"));
  const lines: string[] = [];
  const flags = ["--listen-http=http://127.0.0.1:0", "--listen-dns=127.0.0.1:0", `--data-dir=${folder}`];
  const options = readServeOptions([...flags, "--log-level=debug", "--wait-timeout=1s"], {});
  if (options === undefined) throw new Error("no options");
  const serving = await startServing(
    options,
    createLogger("debug", (line) => lines.push(line)),
  );
  const [server = ""] = serving.httpAddresses;

  const url = await (await fetch(`${server}/new?size=2`)).text();
  const token = (url.split("/").at(-1) ?? "") as Token;
  expect(token).toMatch(/^[0-9a-f]{32}$/);
  const put = async (id: string, value: string): Promise<number> => {
    const body = new URLSearchParams({ value });
    return (await fetch(`${url}/${id}?prevExist=false`, { method: "PUT", body })).status;
  };
  expect(await put("ab", "a=http://10.0.0.1:2380")).toBe(201);
  expect(await put("ab", "other=http://10.0.0.1:2380")).toBe(400);
  expect(await put("ab", "a=http://10.0.0.2:2380")).toBe(412);
  expect(await put("ac", "malformed")).toBe(400);
  expect((await fetch(`${url}/ab?wait=true&waitIndex=1`)).status).toBe(200);
  expect((await fetch(`${url}/zz`)).status).toBe(404);
  expect((await fetch(`${url}/ab`, { method: "PATCH" })).status).toBe(405);
  expect((await fetch(`${url}?wait=true&waitIndex=99&recursive=true`)).status).toBe(200);
  expect((await fetch(`${url}/ab`, { method: "DELETE" })).status).toBe(200);
  expect((await fetch(url, { method: "DELETE" })).status).toBe(200);
  expect((await fetch(url)).status).toBe(404);
  await serving.close();
  rmSync(folder, { recursive: true });

  // The events were logged all the same, under the token's hash.
  expect(lines.filter((line) => line.includes(hashToken(token))).length).toBeGreaterThan(0);
  expect(lines.filter((line) => line.includes(token))).toEqual([]);
});
