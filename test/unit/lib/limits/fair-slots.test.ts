import fc from "fast-check";
import { expect, test } from "vitest";
import { FairSlots, Slot } from "#lib/limits/fair-slots.ts";

/** A request whose turns come when the test says so. */
class WaitingRequest {
  state: "waiting" | "running" | "ended" = "waiting";
  cancel = (): void => undefined;
  readonly slot: Slot;
  readonly turns: (() => void)[] = [];

  constructor(slots: FairSlots, network: string) {
    this.slot = new Slot(slots, network, {
      lane: { takeTurn: () => false, runLater: (work) => void this.turns.push(work) },
      onCancel: (listener) => {
        this.cancel = () => listener(new Error("cancelled"));
      },
    });
    this.slot.nextTurn().then(
      () => (this.state = "running"),
      () => (this.state = "ended"),
    );
  }

  async takeTurn(): Promise<void> {
    this.turns.shift()?.();
    await new Promise(setImmediate);
  }

  finish(): void {
    if (this.state !== "running") return;
    this.state = "ended";
    this.slot.release();
  }
}

function takeAll(slots: FairSlots, network: string): number {
  let taken = 0;
  while (slots.tryTake(network)) taken++;
  return taken;
}

test("a network takes at most half of the free slots", () => {
  const slots = new FairSlots(256);
  expect(["a", "b", "c"].map((network) => takeAll(slots, network))).toEqual([128, 64, 32]);
});

test("a network whose turn does not come keeps no slot from another", async () => {
  const slots = new FairSlots(1);
  slots.tryTake("first");
  const busy = new WaitingRequest(slots, "busy");
  const light = new WaitingRequest(slots, "light");
  await busy.takeTurn();
  await light.takeTurn();
  slots.release("first");
  await light.takeTurn();
  expect([busy.state, light.state]).toEqual(["waiting", "running"]);

  void light.slot.nextTurn();
  await busy.takeTurn();
  expect(busy.state).toBe("running");
});

test("a request that is woken in vain keeps its place in its network", async () => {
  const slots = new FairSlots(1);
  slots.tryTake("other");
  const older = new WaitingRequest(slots, "a");
  const younger = new WaitingRequest(slots, "a");
  await older.takeTurn();
  await younger.takeTurn();
  slots.release("other");
  slots.tryTake("other");
  await older.takeTurn();
  slots.release("other");
  await younger.takeTurn();
  await older.takeTurn();
  expect([older.state, younger.state, slots.delayedCount]).toEqual(["running", "waiting", 2]);
});

test("a request that is cancelled after it was woken passes its chance on", async () => {
  const slots = new FairSlots(1);
  slots.tryTake("a");
  const older = new WaitingRequest(slots, "a");
  const younger = new WaitingRequest(slots, "a");
  await older.takeTurn();
  await younger.takeTurn();
  slots.release("a");
  older.cancel();
  await younger.takeTurn();
  expect([older.state, younger.state]).toEqual(["ended", "running"]);
});

test("in any order of events, no slot is given twice or lost, and no request is forgotten", async () => {
  const step = fc.tuple(fc.constantFrom("takeTurn", "takeTurn", "finish", "cancel"), fc.nat(7));
  const steps = fc.array(step, { maxLength: 40, size: "max" });
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: 1, max: 4 }), steps, async (total, events) => {
      const slots = new FairSlots(total);
      const requests = Array.from({ length: 8 }, (_, n) => new WaitingRequest(slots, `network ${n % 3}`));
      for (const [event, n] of events) {
        await requests[n]?.[event]();
        expect(requests.filter(({ state }) => state === "running").length).toBeLessThanOrEqual(total);
      }
      do {
        for (const request of requests) {
          await request.takeTurn();
          request.finish();
        }
      } while (requests.some(({ turns }) => turns.length > 0));
      expect(requests.filter(({ state }) => state !== "ended")).toEqual([]);
      expect(["a", "b", "c", "d", "e"].filter((network) => slots.tryTake(network))).toHaveLength(total);
    }),
  );
});
