import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type PendingRequest, PendingRequests } from "#node/replica/pending-requests.ts";
import { NO_BYTES } from "#raft/message.ts";

const pending = (ticket: number, deadline: number, data: Uint8Array = NO_BYTES): PendingRequest => ({
  ticket,
  startedAt: 0,
  deadline,
  data,
  request: undefined,
  v3: undefined,
});

test("takeByData finds a request by array identity, not by content", () => {
  const requests = new PendingRequests();
  const data = Uint8Array.of(1, 2);
  requests.add(pending(7, 10, data));
  expect(requests.takeByData(Uint8Array.of(1, 2))).toBeUndefined();
  expect(requests.takeByData(data)?.ticket).toBe(7);
  expect(requests.takeByData(data)).toBeUndefined();
  expect(requests.take(7)).toBeUndefined();
  expect(requests.size).toBe(0);
});

test("a request taken by its ticket can no longer be found by its data", () => {
  const requests = new PendingRequests();
  const data = Uint8Array.of(1);
  requests.add(pending(7, 10, data));
  expect(requests.take(7)?.data).toBe(data);
  expect(requests.takeByData(data)).toBeUndefined();
});

test("pending requests are limited in number and in bytes", () => {
  const requests = new PendingRequests();
  const data = new Uint8Array(2 ** 26);
  for (const ticket of [1, 2, 3, 4]) {
    expect(requests.hasRoomFor(data)).toBe(true);
    requests.add(pending(ticket, ticket, new Uint8Array(data.length)));
  }
  expect(requests.hasRoomFor(Uint8Array.of(1))).toBe(false);
  expect(requests.hasRoomFor(NO_BYTES)).toBe(true);
  requests.take(2);
  expect(requests.hasRoomFor(data)).toBe(true);
  expect(requests.takeExpired(4).length).toBe(3);
  for (let ticket = 10; ticket < 10 + 131_072; ticket += 1) requests.add(pending(ticket, 10));
  expect(requests.hasRoomFor(NO_BYTES)).toBe(false);
  requests.take(10);
  expect(requests.hasRoomFor(NO_BYTES)).toBe(true);
});

test("takeExpired returns the same requests as a full scan", async () => {
  const step = fc.oneof(
    fc.record({ add: fc.nat(50) }),
    fc.record({ take: fc.nat(30) }),
    fc.record({ pass: fc.nat(20) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const requests = new PendingRequests();
      const model = new Map<number, number>();
      const found: unknown[] = [];
      const expected: unknown[] = [];
      let now = 0;
      let ticket = 0;
      for (const each of steps) {
        if ("add" in each) {
          ticket += 1;
          // Most requests have the same timeout, as in a real node.
          const deadline = now + (each.add > 20 ? 25 : each.add);
          requests.add(pending(ticket, deadline, Uint8Array.of(ticket)));
          model.set(ticket, deadline);
        } else if ("take" in each) {
          found.push(requests.take(each.take)?.ticket);
          expected.push(model.has(each.take) ? each.take : undefined);
          model.delete(each.take);
        } else {
          now += each.pass;
          const due = [...model].filter(([, deadline]) => deadline <= now).map(([id]) => id);
          const taken = requests.takeExpired(now).map((request) => request.ticket);
          found.push(taken.toSorted((x, y) => x - y));
          expected.push(due);
          for (const id of due) model.delete(id);
        }
        found.push(requests.size);
        expected.push(model.size);
      }
      expect(found).toEqual(expected);
    }),
  );
});
