import { Socket } from "node:net";
import { expect, test } from "vitest";
import { HeldConnections } from "#node/held-connections.ts";

test("connections wait for what serves them, in order, and later ones go straight to it", () => {
  const held = new HeldConnections();
  const [first, second, later] = [new Socket(), new Socket(), new Socket()];
  held.onHttp2(first);
  held.onHttp2(second);
  const served: Socket[] = [];
  held.release((socket) => served.push(socket));
  expect(served).toEqual([first, second]);
  held.onHttp2(later);
  expect(served).toEqual([first, second, later]);
});

test("who has gone meanwhile is forgotten, also by an error", async () => {
  const held = new HeldConnections();
  const [gone, stays] = [new Socket(), new Socket()];
  held.onHttp2(gone);
  held.onHttp2(stays);
  gone.destroy(new Error("reset"));
  await new Promise(setImmediate);
  const served: Socket[] = [];
  held.release((socket) => served.push(socket));
  expect(served).toEqual([stays]);
});

test("more than a thousand do not wait", () => {
  const held = new HeldConnections();
  const all = Array.from({ length: 1025 }, () => new Socket());
  for (const socket of all) held.onHttp2(socket);
  expect(all.filter(({ destroyed }) => destroyed)).toEqual([all.at(-1)]);
});

test("with nothing to serve them, all are closed", () => {
  const held = new HeldConnections();
  const [waiting, later] = [new Socket(), new Socket()];
  held.onHttp2(waiting);
  held.close();
  held.onHttp2(later);
  expect([waiting.destroyed, later.destroyed]).toEqual([true, true]);
});

test("closing after the release leaves the connections to what serves them", () => {
  const held = new HeldConnections();
  const socket = new Socket();
  held.release(() => undefined);
  held.close();
  held.onHttp2(socket);
  expect(socket.destroyed).toBe(false);
});
