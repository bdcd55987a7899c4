/** The pages of the console's list. */
import { expect, test } from "vitest";
import type { AttentionResult } from "#discovery/http/console/attention-scan.ts";
import { selectAttention } from "#discovery/http/console/select-tokens.ts";
import { openHarness } from "../harness.ts";

test("a full last page of the clusters that need attention has no next page", async () => {
  const { discovery, createToken, put } = await openHarness();
  const paths = [await createToken("?size=3"), await createToken("?size=3")];
  for (const path of paths) await put(`${path}/a1`, "infra1=http://10.0.1.11:2380");
  const tokens: readonly string[] = paths.map((path) => path.slice(1));
  const readPage = (after: string) => selectAttention(discovery, { tokens } as AttentionResult, after, 1);
  expect(await readPage("")).toMatchObject({ clusters: [{ token: tokens[0] }], next: "1" });
  expect(await readPage("1")).toMatchObject({ clusters: [{ token: tokens[1] }], next: undefined });
});
