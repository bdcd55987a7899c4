import { Socket } from "node:net";
import { expect, test } from "vitest";
import { HeldConnections } from "#node/held-requests.ts";

test("held connections are released in order, and later ones go straight to the handler", () => {
  const held = new HeldConnections();
  const first = new Socket();
  const second = new Socket();
  const later = new Socket();
  held.onHttp2(first);
  held.onHttp2(second);
  const served: Socket[] = [];
  held.release((socket) => served.push(socket));
  expect(served).toEqual([first, second]);
  held.onHttp2(later);
  expect(served).toEqual([first, second, later]);
});

test("a held connection that closes with an error is not passed to the handler", async () => {
  const held = new HeldConnections();
  const gone = new Socket();
  const stays = new Socket();
  held.onHttp2(gone);
  held.onHttp2(stays);
  gone.destroy(new Error("reset"));
  await new Promise(setImmediate);
  const served: Socket[] = [];
  held.release((socket) => served.push(socket));
  expect(served).toEqual([stays]);
});

test("at most 1,024 connections are held, and the next one is closed", () => {
  const held = new HeldConnections();
  const all = Array.from({ length: 1025 }, () => new Socket());
  for (const socket of all) held.onHttp2(socket);
  expect(all.filter(({ destroyed }) => destroyed)).toEqual([all.at(-1)]);
});

test("closing before the release destroys held and later connections", () => {
  const held = new HeldConnections();
  const waiting = new Socket();
  const later = new Socket();
  held.onHttp2(waiting);
  held.close();
  held.onHttp2(later);
  expect([waiting.destroyed, later.destroyed]).toEqual([true, true]);
});

test("closing after the release leaves connections to the handler", () => {
  const held = new HeldConnections();
  const socket = new Socket();
  held.release(() => undefined);
  held.close();
  held.onHttp2(socket);
  expect(socket.destroyed).toBe(false);
});
