/** While clients connect in quick succession, the proxy verifies its connections to a member in batches. */
import { Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { must } from "#lib/assert.ts";
import { SpareConnections } from "#node/proxy/spare-connections.ts";
import { openMember, openProxy } from "./support.ts";

function createSpares(): { readonly spares: SpareConnections; readonly opened: Socket[] } {
  vi.useFakeTimers({ toFake: ["setTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const opened: Socket[] = [];
  const spares = new SpareConnections((count) => {
    const sockets = Array.from({ length: count }, () => new Socket());
    opened.push(...sockets);
    return Promise.resolve(sockets);
  });
  return { spares, opened };
}

test("clients that connect now and then cause no spare connection", async () => {
  const { spares, opened } = createSpares();
  for (let count = 0; count < 50; count++) {
    expect(spares.take()).toBeUndefined();
    await vi.advanceTimersByTimeAsync(50);
  }
  expect(opened).toEqual([]);
});

test("a spare connection is handed out once, never if it has broken, and is closed if nobody takes it", async () => {
  const { spares, opened } = createSpares();
  for (let count = 0; count < 8; count++) spares.take();
  await vi.advanceTimersByTimeAsync(0);
  opened[0]?.destroy();
  expect(spares.take()).toBe(opened[1]);
  expect(spares.take()).toBe(opened[2]);
  await vi.advanceTimersByTimeAsync(250);
  expect(opened.filter(({ destroyed }) => !destroyed)).toEqual(opened.slice(1, 3));
  expect(spares.take()).toBeUndefined();
});

test.for([true, false])(
  "spare connections wait for the check of their member (passes: %s)",
  async (passes) => {
    const member = await openMember(() => undefined);
    const { upstream, endpoints } = await openProxy([member.url]);
    const answer = Promise.withResolvers<void>();
    const verify = vi.fn<() => Promise<void>>(() => answer.promise);
    const cluster = { endpoints, verify, explain: () => ({ problem: "" }) };
    const take = () => upstream.takeSpare(cluster, endpoints.all);
    for (let count = 0; count < 8; count++) take();
    expect(verify).not.toHaveBeenCalled();
    await expect.poll(() => [verify.mock.calls.length, member.sockets.size]).toEqual([1, 4]);
    expect(take()).toBeUndefined();

    if (passes) answer.resolve();
    else answer.reject(new Error("stray"));
    await new Promise(setImmediate);
    expect(take() !== undefined).toBe(passes);
    must(endpoints.all[0], () => "no endpoint").mismatch = "stray";
    expect(take()).toBeUndefined();
    // Only the connection that was taken stays open.
    await expect.poll(() => member.sockets.size).toBe(passes ? 1 : 0);
  },
);
