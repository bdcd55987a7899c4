import { EventEmitter } from "node:events";
import { beforeEach, expect, test, vi } from "vitest";
import { type BudgetAccount, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { Reservation } from "#lib/limits/reservation.ts";
import { silentLogger } from "#lib/log/logger.ts";

const MB = 1_000_000;
let budget: MemoryBudget;

beforeEach(() => {
  vi.useFakeTimers();
  // The room is 60 MB.
  budget = new MemoryBudget({ softBytes: 100 * MB, hardBytes: 120 * MB }, silentLogger);
  return () => vi.useRealTimers();
});

function connect(host = 1, network = 2): BudgetAccount {
  const socket = Object.assign(new EventEmitter(), {
    remoteAddress: `192.0.${network}.${host}`,
    destroyed: false,
    destroy: (): void => void (socket.destroyed = true),
  });
  return budget.open(socket as never);
}

/** Reserves `bytes` until one call has to wait. */
function fill(bytes: number, getAccount: (call: number) => BudgetAccount): Reservation[] {
  const taken: Reservation[] = [];
  for (;;) {
    const reservation = new Reservation(getAccount(taken.length));
    if (!reservation.take(bytes)) return taken;
    taken.push(reservation);
  }
}

test("one connection gets a third of the room", () => {
  const account = connect();
  fill(MB, () => account);
  expect(budget.room.heldBytes).toBe(20 * MB);
  expect(new Reservation(connect()).take(10 * MB)).toBe(true);
});

test("one address gets half of the room, and its small responses and other addresses still pass", () => {
  fill(MB, () => connect());
  expect(budget.room.heldBytes).toBe(30 * MB);
  expect([new Reservation(connect()).take(10_000), new Reservation(connect(2)).take(20 * MB)]).toEqual([
    true,
    true,
  ]);
});

test("one network gets three quarters of the room, and other networks still pass", () => {
  fill(MB, connect);
  expect(budget.room.heldBytes).toBe(45 * MB);
  expect(new Reservation(connect(1, 3)).take(10 * MB)).toBe(true);
});

test("many networks together get no more than the room, and small responses still pass", () => {
  const taken = fill(MB, (call) => connect(2, call));
  expect(budget.room.heldBytes).toBe(60 * MB);
  const account = connect();
  expect(fill(4000, () => account)).toHaveLength(5);
  expect(new Reservation(account).take(100)).toBe(true);
  for (const reservation of taken) reservation.release();
  expect(budget.room.heldBytes).toBe(20_000);
});

test("a response larger than the room is built, but only one at a time", () => {
  expect(fill(70 * MB, connect)).toHaveLength(1);
});

test("waiting responses run in order when room is free, and later ones do not overtake them", () => {
  const taken = fill(10 * MB, () => connect());
  const ran: string[] = [];
  const [, canceled] = ["first", "canceled", "second"].map((name) => {
    const reservation = new Reservation(connect());
    reservation.wait(10 * MB, 0, () => ran.push(`${name} ${reservation.take(10 * MB)}`));
    return reservation;
  });
  canceled?.release();
  vi.advanceTimersByTime(100);
  expect(ran).toEqual([]);
  for (const reservation of taken) reservation.release();
  expect(new Reservation(connect()).take(MB)).toBe(false);
  vi.advanceTimersByTime(100);
  expect(ran).toEqual(["first true", "second true"]);
});

test("a client whose waiting requests hold half of the room may not add more, and others may", () => {
  const account = connect();
  let waiting = 0;
  for (; new Reservation(account).mayWait; waiting++) new Reservation(account).wait(MB, MB, () => undefined);
  expect([waiting, new Reservation(connect(2)).mayWait]).toEqual([30, true]);
});

test("a built response replaces its estimate, and one beyond the hard limit closes its connection", () => {
  const account = connect();
  const reservation = new Reservation(account);
  reservation.take(MB);
  reservation.settle(3 * MB);
  expect([budget.room.heldBytes, budget.bytes]).toEqual([3 * MB, 3 * MB]);
  new Reservation(account).settle(118 * MB);
  expect(account.socket.destroyed).toBe(true);
  reservation.release();
  expect(budget.room.heldBytes).toBe(0);
});
