import { expect, test } from "vitest";
import { createSuccessor, deletePredecessor } from "#agent/token/adopt-cluster.ts";
import { openReportMemory } from "#agent/token/report-memory.ts";
import { resizeToken } from "#discovery-api/client/signed/manage-token.ts";
import { RefusedError } from "#lib/errors.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { makeReport } from "../rules/builders.ts";
import { FakeService } from "../upkeep/fake-service.ts";

const INHERITED = {
  size: 5,
  generation: 7,
  replaces: ["c0"],
  domain: "example.com",
  srvName: "main",
  clientPort: 4001,
};

async function createToken(): Promise<FakeService> {
  const token = new FakeService();
  const known = { ...INHERITED, label: "old", lastBackup: 1 };
  await createSuccessor(
    token,
    makeReport(),
    { token: "a".repeat(48), isAtSameService: false, known },
    { label: "new" },
  );
  return token;
}

test("a new secret's token inherits the size, generation and settings, but claims no backup", async () => {
  const token = await createToken();
  expect(token.report).toMatchObject({ ...INHERITED, label: "new" });
  expect(token.report?.lastBackup).toBeUndefined();
  expect(await resizeToken(token, 7)).toMatchObject({ succeeds: "a".repeat(12) });
});

test("the old token keeps its domain if the new one lacks the key to claim it", async () => {
  const token = await createToken();
  const previous = new FakeService();
  token.post = () => Promise.reject(new RefusedError("key_required", "no key"));
  await expect(deletePredecessor(token, previous)).rejects.toThrow("no key");
  expect(previous.reads).toBe(0);
});

test("a token's remembered report follows it when it becomes the previous token, and back", async () => {
  const folder = createTemporaryFolder();
  const old = await createToken();
  const fresh = await createToken();
  await openReportMemory(old.key.token, folder).keep(old.report);
  const previous = openReportMemory(old.key.token, folder, { isPrevious: true });
  expect(previous.report?.sequence).toBe(1);
  await resizeToken(old, 7);
  await previous.keep(old.report);
  expect(openReportMemory(old.key.token, folder).report?.sequence).toBe(2);
  await openReportMemory(fresh.key.token, folder).keep(fresh.report);
  expect(openReportMemory(old.key.token, folder).report?.sequence).toBe(2);
});
