import { expect, test } from "vitest";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { Lab } from "#test/support/lab/lab.ts";

test("a wait that times out quotes what its own last attempt saw", async ({ onTestFinished }) => {
  const lab = new Lab();
  onTestFinished(() => lab.close());
  const waitFor = (poll: () => Promise<unknown>): Promise<string> =>
    eventually("it is ready", () => poll().then(() => undefined), 1, -1).then(String, String);
  const heading = "Error: timed out after -1 ms (attempt 1) waiting until: it is ready";
  expect(
    await Promise.all([
      waitFor(() => lab.run("echo", ["starting"])),
      waitFor(() => Promise.resolve({ members: 2 }).then(observe)),
      waitFor(() => Promise.reject(new Error("no leader"))),
    ]),
  ).toEqual([
    `${heading}\nlast seen: echo starting ended with 0\nstarting`,
    `${heading}\nlast seen: { members: 2 }`,
    `${heading}\nlast seen: Error: no leader`,
  ]);
});
