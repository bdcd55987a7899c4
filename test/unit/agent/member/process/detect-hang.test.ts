import { expect, test } from "vitest";
import type { OwnPort } from "#agent/member/own-port.ts";
import { detectHang } from "#agent/member/process/child-program.ts";

const ANSWERS: Readonly<Record<string, object>> = {
  A: { type: "answer", value: { status: 200 } },
  U: { type: "answer", value: { status: 503 } },
  F: { type: "failed" },
  C: { type: "closed" },
  W: { type: "timeout" },
  ".": { type: "timeout" },
};

test.for<[string, string, boolean]>([
  ["hangs if it misses six probes in a row", "A......", true],
  ["does not hang if it answers in between", "A.....A.....", false],
  ["does not hang while it writes to its disk", "A.....WWWWWWW.....", false],
  ["may take any time to start", "CFU............", false],
  ["does not hang if it rejects the agent's certificate", "A.....FFFFFFF.....", false],
  ["does not hang if it has closed its port to shut down", "ACCCCCCC", false],
])("a member %s", async ([, probes, isHung]) => {
  const answers = probes.split("").map((letter) => ANSWERS[letter]);
  const exited = new AbortController();
  let diskBytes = 0;
  const request = (): Promise<object> => {
    if (answers.length === 0) exited.abort();
    if (answers[0] === ANSWERS["W"]) diskBytes += 4096;
    return Promise.resolve(answers.shift() ?? { type: "timeout" });
  };
  expect(await detectHang({ request } as unknown as OwnPort, () => diskBytes, 6, exited.signal)).toBe(isHung);
});
