/** Deadlines on single reads and writes. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { enforceDeadlines } from "#net/server/deadlines.ts";
import { pauseProcess } from "#test/support/pause-process.ts";

/** Both ends of one connection. */
async function pair(): Promise<{ readonly here: Socket; readonly there: Socket }> {
  const server = createServer();
  const accepted = new Promise<Socket>((resolve) => server.once("connection", resolve));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const there = connect((server.address() as AddressInfo).port, "127.0.0.1");
  there.on("error", () => undefined);
  const here = await accepted;
  onTestFinished(() => {
    here.destroy();
    there.destroy();
    server.close();
  });
  return { here, there };
}

const failure = (socket: Socket): Promise<Error> => new Promise((resolve) => socket.once("error", resolve));

test("the write deadline closes a connection that the peer does not read, even as writes continue", async () => {
  const { here, there } = await pair();
  there.pause();
  enforceDeadlines(here, { writeMs: 50, readMs: 0, reading: () => false });
  const failed = failure(here);
  const writing = setInterval(() => here.write(Buffer.alloc(1024 * 1024)), 5);
  expect((await failed).message).toBe("write: i/o timeout");
  clearInterval(writing);
});

test("the read deadline closes a silent connection only while a read is pending", async () => {
  const { here, there } = await pair();
  let isReading = false;
  enforceDeadlines(here, { writeMs: 0, readMs: 30, reading: () => isReading });
  here.resume();
  const quiet = new Promise((resolve) => {
    setTimeout(resolve, 100);
  });
  await quiet;
  expect(here.destroyed).toBe(false);
  there.write("x");
  isReading = true;
  expect((await failure(here)).message).toBe("read: i/o timeout");
});

test("enforceDeadlines installs nothing when both deadlines are 0", async () => {
  const { here } = await pair();
  const before = here.listenerCount("close");
  enforceDeadlines(here, { writeMs: 0, readMs: 0, reading: () => true });
  expect(here.listenerCount("close")).toBe(before);
});

test("input that arrives during a pause of the process meets the read deadline", async () => {
  const { here, there } = await pair();
  await setImmediate();
  enforceDeadlines(here, { writeMs: 0, readMs: 20, reading: () => true });
  const received = once(here, "data");
  there.write("x");
  pauseProcess(40);
  expect(String(await received)).toBe("x");
});
