import { expect, test } from "vitest";
import { concatInSlices } from "#node/member/concat-in-slices.ts";

test("concatInSlices concatenates chunks and yields to the event loop meanwhile", async () => {
  let turns = 0;
  const others = new AbortController();
  const running = (async (): Promise<void> => {
    while (!others.signal.aborted) {
      await new Promise(setImmediate);
      turns += 1;
    }
  })();
  const turnsSeen: number[] = [];
  function* pieces(): Generator<Uint8Array> {
    for (let at = 0; at < 6; at += 1) {
      const end = performance.now() + 5;
      while (performance.now() < end);
      turnsSeen.push(turns);
      yield Uint8Array.of(at);
    }
  }
  const whole = await concatInSlices(pieces());
  others.abort();
  await running;
  expect([...whole]).toEqual([0, 1, 2, 3, 4, 5]);
  expect(turnsSeen.at(-1)).toBeGreaterThan(2);
});

test("concatInSlices returns no bytes for no chunks", async () => {
  expect(await concatInSlices([])).toHaveLength(0);
});
