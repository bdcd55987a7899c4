import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { expect, test } from "vitest";
import { HeldRequests } from "#node/held-requests.ts";

function exchange(): { readonly incoming: IncomingMessage; readonly outgoing: ServerResponse } {
  const incoming = new IncomingMessage(new Socket());
  return { incoming, outgoing: new ServerResponse(incoming) };
}

test("held requests are released in order, and later ones go straight to the handler", () => {
  const held = new HeldRequests();
  const first = exchange();
  const second = exchange();
  const later = exchange();
  held.onRequest(first.incoming, first.outgoing);
  held.onRequest(second.incoming, second.outgoing);
  const handled: ServerResponse[] = [];
  held.release((_incoming, outgoing) => handled.push(outgoing));
  expect(handled).toEqual([first.outgoing, second.outgoing]);
  held.onRequest(later.incoming, later.outgoing);
  expect(handled).toHaveLength(3);
});

test("a held request whose client disconnects is not passed to the handler", () => {
  const held = new HeldRequests();
  const gone = exchange();
  const stays = exchange();
  held.onRequest(gone.incoming, gone.outgoing);
  held.onRequest(stays.incoming, stays.outgoing);
  gone.outgoing.emit("close");
  const handled: ServerResponse[] = [];
  held.release((_incoming, outgoing) => handled.push(outgoing));
  expect(handled).toEqual([stays.outgoing]);
});

test("at most 1,024 requests are held, and the next one gets 503", () => {
  const held = new HeldRequests();
  const all = Array.from({ length: 1025 }, exchange);
  for (const { incoming, outgoing } of all) held.onRequest(incoming, outgoing);
  expect(all.map(({ outgoing }) => outgoing.statusCode).filter((status) => status === 503)).toHaveLength(1);
  expect(all.at(-1)?.outgoing.statusCode).toBe(503);
});

test("one path gets 503 while it is rejected, and other requests stay held", () => {
  const held = new HeldRequests();
  const ask = (url: string): ServerResponse => {
    const { incoming, outgoing } = exchange();
    incoming.url = url;
    held.onRequest(incoming, outgoing);
    return outgoing;
  };
  const rejected = [ask("/members")];
  const kept = [ask("/raft")];
  const rejecting = held.rejectPath("/members");
  rejected.push(ask("/members"));
  kept.push(ask("/version"));
  rejecting[Symbol.dispose]();
  kept.push(ask("/members"));
  const handled: ServerResponse[] = [];
  held.release((_incoming, outgoing) => handled.push(outgoing));
  expect(rejected.map(({ statusCode }) => statusCode)).toEqual([503, 503]);
  expect(handled.map(({ req }) => req.url)).toEqual(kept.map(({ req }) => req.url));
});

test("closing answers held and later requests with 503, unless they were released", () => {
  const held = new HeldRequests();
  const waits = exchange();
  const later = exchange();
  const served = exchange();
  held.onRequest(waits.incoming, waits.outgoing);
  held.close();
  held.onRequest(later.incoming, later.outgoing);
  expect([waits, later].map(({ outgoing }) => outgoing.statusCode)).toEqual([503, 503]);
  const other = new HeldRequests();
  other.release(() => undefined);
  other.close();
  other.onRequest(served.incoming, served.outgoing);
  expect(served.outgoing.headersSent).toBe(false);
});
