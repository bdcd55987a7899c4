import { expect, test } from "vitest";
import { collectBackups } from "#agent/rules/backups/summarize-backups.ts";
import { listBackups, makeBackup, makeMachine, NOW, REFUSED } from "../builders.ts";

test("each backup is listed once with its machines, and whatever is missing from the list causes a warning", () => {
  const shared = makeBackup(1);
  const machines = [
    makeMachine(1, listBackups(shared)),
    makeMachine(2, listBackups(makeBackup(2, { time: NOW }), shared)),
    makeMachine(3, { backups: { found: [shared], damaged: [shared.name] } }),
    makeMachine(4, { backups: { found: [], damaged: [], problem: "access denied" } }),
  ];
  const [first, second] = machines.map(({ name }) => name);
  expect(
    collectBackups(
      {
        machines,
        failures: new Map([
          ["a:2384", REFUSED],
          ["joiner:2384", REFUSED],
        ]),
      },
      ["a:2384"],
    ),
  ).toMatchObject({
    backups: [
      { revision: 2, machines: [second] },
      { revision: 1, machines: [first, second] },
    ],
    warnings: ["a:2384", "damaged", "access denied"].map((part) => expect.stringContaining(part)),
  });
});
