import { expect, test } from "vitest";
import { FairSlots, Slot } from "#lib/limits/fair-slots.ts";

function takeAll(slots: FairSlots, network: string): number {
  let taken = 0;
  while (slots.tryTake(network)) taken++;
  return taken;
}

/** Returns the slot of a request whose lane only gets a turn when the test gives it one. */
function claim(slots: FairSlots, network: string) {
  const turns: (() => void)[] = [];
  const listeners: ((reason: Error) => void)[] = [];
  return {
    slot: new Slot(slots, network, {
      lane: { takeTurn: () => false, runLater: (work) => void turns.push(work) },
      onCancel: (listener) => void listeners.push(listener),
    }),
    async giveTurn(): Promise<void> {
      turns.shift()?.();
      await new Promise(setImmediate);
    },
    cancel(): void {
      for (const listener of listeners) listener(new Error("cancelled"));
    },
  };
}

test("a network takes at most half of the free slots", () => {
  const slots = new FairSlots(256);
  expect(["a", "b", "c"].map((network) => takeAll(slots, network))).toEqual([128, 64, 32]);
});

test("waiting networks rotate, and each serves its oldest request first", () => {
  const slots = new FairSlots(1);
  const served = ["a0"];
  slots.tryTake("a");
  for (const name of ["a1", "a2", "a3", "b1", "b2", "c1"])
    slots.wait(name.charAt(0), () => served.push(name));
  for (const name of served) slots.release(name.charAt(0));
  expect(served).toEqual(["a0", "a1", "b1", "c1", "a2", "b2", "a3"]);
  expect(takeAll(slots, "d")).toBe(1);
});

test("fifty busy networks soon leave a slot free for a newcomer", () => {
  const slots = new FairSlots(256);
  const running: string[] = [];
  for (let n = 0; n < 50_000; n++) {
    const network = `network ${Math.floor(n / 1000)}`;
    if (slots.tryTake(network)) running.push(network);
    else slots.wait(network, () => running.push(network));
  }
  expect(running).toHaveLength(256);
  for (let finished = 0; finished < 256; finished++) slots.release(running.shift() ?? "");
  expect(slots.tryTake("newcomer")).toBe(true);
});

test("a request holds no slot while it waits for a turn of its own lane", async () => {
  const slots = new FairSlots(1);
  const busy = claim(slots, "busy");
  busy.slot.tryTake();
  const resumed = busy.slot.nextTurn();
  expect(slots.tryTake("light")).toBe(true);
  await busy.giveTurn();
  slots.release("light");
  // It does not need a second turn, which might never come.
  await resumed;
  expect(slots.tryTake("light")).toBe(false);
});

test.for(["its turn", "a slot"])(
  "a request that is cancelled while it waits for %s takes no slot",
  async (what) => {
    const slots = new FairSlots(1);
    slots.tryTake("other");
    const request = claim(slots, "a");
    const resumed = request.slot.nextTurn();
    if (what === "a slot") await request.giveTurn();
    request.cancel();
    await expect(resumed).rejects.toThrow("cancelled");
    slots.release("other");
    await request.giveTurn();
    expect(slots.tryTake("other")).toBe(true);
  },
);

test("a request that is cancelled as it gets its slot keeps it, and releases it only once", async () => {
  const slots = new FairSlots(1);
  slots.tryTake("other");
  const request = claim(slots, "a");
  const resumed = request.slot.nextTurn();
  await request.giveTurn();
  slots.release("other");
  request.cancel();
  await resumed;
  expect(slots.tryTake("other")).toBe(false);
  request.slot.release();
  request.slot.release();
  expect([slots.tryTake("b"), slots.tryTake("c")]).toEqual([true, false]);
});
