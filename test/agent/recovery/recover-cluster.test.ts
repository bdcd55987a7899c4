import { expect, test } from "vitest";
import { Recovery } from "#agent/recovery/recover-cluster.ts";
import { member, report } from "#test/discovery/support/signed-messages.ts";
import type { Message, RecoverySource } from "#wire/signed/messages.ts";

/** Runs the command up to its question, while the only machine's search of its backups never ends. */
async function recoverWith(source: RecoverySource | undefined): Promise<string> {
  const lines: string[] = [];
  let now = 0;
  const offer = { purpose: "offer", token: "", call: 1, machine: "a1", name: "m1", generation: 1 } as const;
  const recovery = (): Message[] =>
    now === 0
      ? []
      : [
          { purpose: "rollCall", token: "", time: 1 },
          { ...offer, time: now, state: "searching", source },
        ];
  const last = { ...report(0, 1, { members: [1, 2, 3].map((n) => member(n)) }), token: "" };
  await new Recovery({
    token: {
      read: () => Promise.resolve({ report: last, recovery: recovery() }),
      post: () => Promise.resolve(),
      checkClock: () => undefined,
    },
    clock: { now: () => now, date: () => now, sleep: (ms) => Promise.resolve(void (now += ms)) },
    waitMs: 1000,
    settings: undefined,
    print: (line) => lines.push(line),
    confirm: () => Promise.reject(new Error("asked")),
  })
    .run()
    .catch((error: Error) => lines.push(error.message));
  return lines.join("\n");
}

test("a backup destination that hangs does not prevent a recovery from a survivor's data", async () => {
  expect(await recoverWith({ revision: 7, index: 1 })).toMatch(
    /has not finished checking the backups[^]*Plan: m1 [^]*asked$/,
  );
});

test("without other data, a recovery waits for a slow backup until the roll call expires", async () => {
  expect(await recoverWith(undefined)).toMatch(/roll call has expired/);
});
