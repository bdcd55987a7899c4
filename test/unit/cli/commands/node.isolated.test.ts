/** How `quorate node` chooses between member and proxy. Both are replaced by failures, which end the command. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { RefusedError } from "#lib/errors.ts";
import { startProxy } from "#node/proxy/start.ts";
import { startMember } from "#node/start.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "../support/run-here.ts";

vi.mock("#node/start.ts", () => ({ startMember: vi.fn<typeof startMember>() }));
vi.mock("#node/proxy/start.ts", () => ({ startProxy: vi.fn<typeof startProxy>() }));

beforeEach(() => {
  process.chdir(createTemporaryFolder());
  vi.mocked(startMember).mockRejectedValue(new RefusedError("flags", "starts a member"));
  vi.mocked(startProxy).mockImplementation(async (_config, { findPeers }) => {
    throw new RefusedError("flags", `starts a proxy for ${(await findPeers()).peerUrls.join()}`);
  });
});

async function runNode(folder: string, proxy: string): Promise<string> {
  mkdirSync(join("data", folder), { recursive: true });
  const { code, stderr } = await runHere([
    "node",
    "--data-dir=data",
    "--initial-cluster=a=http://a:1",
    `--proxy=${proxy}`,
  ]);
  expect(code).toBe(1);
  return stderr;
}

test.for([
  ["", "off", "starts a member"],
  ["", "readonly", "starts a proxy for http://a:1"],
  ["member", "on", "starts a member"],
  ["proxy", "off", "starts a proxy for http://a:1"],
] as const)(
  "a node with the folder %j in its data directory and --proxy=%s %s",
  async ([folder, proxy, outcome]) => {
    expect(await runNode(folder, proxy)).toContain(outcome);
  },
);

test("a node that finds its cluster full becomes a proxy, unless its data directory belongs to a member", async () => {
  vi.mocked(startMember).mockResolvedValue({ type: "proxy", peerUrls: ["http://founder:1"] });
  expect(await runNode("", "off")).toContain("starts a proxy for http://founder:1");
  expect(await runNode("member", "off")).toContain("belongs to a member");
});
