import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { Pacer, pacer } from "#discovery/access/pacer.ts";
import { openServer } from "../http/socket.ts";
import { longValueOf } from "../support/make.ts";
import { FaceClient, utf8 } from "../v3/client.ts";

test("paced work gets 15 % of the time", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const own = new Pacer();
  const progress = { workedMs: 0 };
  const work = async (): Promise<void> => {
    await own.turn("10.0.0.1");
    vi.advanceTimersByTime(3);
    progress.workedMs += 3;
  };
  for (let n = 0; n < 50; n++) void work();
  while (progress.workedMs < 150) {
    await nextTurn();
    vi.advanceTimersByTime(1);
  }
  expect(progress.workedMs / performance.now()).toBeCloseTo(0.15, 1);
});

test("the pacer serves clients in turn, and rejects the busiest one's requests when too many wait", async () => {
  const own = new Pacer();
  const served: string[] = [];
  const clients = [...Array.from({ length: 2000 }, () => "10.0.0.1"), "10.0.0.2"];
  const turns = clients.map((client) => own.turn(client).then(() => served.push(client)));
  await expect(turns[0]).rejects.toThrow("too many requests");
  await turns.at(-1);
  expect(served.indexOf("10.0.0.2")).toBeLessThan(2);
});

test("pages and the listings of a large token wait for the pacer, and other listings do not", async () => {
  const { app, url, newToken, put } = await openServer();
  const [path, client] = [await newToken(), new FaceClient(url)];
  const turn = vi.spyOn(pacer, "turn");
  onTestFinished(() => turn.mockRestore());
  const turnsOfEachRead = async (): Promise<number[]> => {
    const turns: number[] = [];
    for (const read of [
      () => app.request(path),
      () => app.request(`${path}?status`),
      () => client.range({ key: utf8(`/_etcd/registry${path}/`), rangeEnd: utf8(`/_etcd/registry${path}0`) }),
      () => app.request(path, { headers: { Accept: "text/html" } }),
      async () => {
        const reader = (
          await app.request(path, { headers: { Accept: "text/event-stream" } })
        ).body?.getReader();
        await reader?.read();
        await reader?.cancel();
      },
    ]) {
      turn.mockClear();
      await read();
      turns.push(turn.mock.calls.length);
    }
    return turns;
  };
  expect(await turnsOfEachRead()).toEqual([0, 0, 0, 1, 1]);
  for (const n of [1, 2]) await put(`${path}/${n}`, longValueOf(n));
  expect(await turnsOfEachRead()).toEqual([1, 1, 1, 1, 1]);
});
