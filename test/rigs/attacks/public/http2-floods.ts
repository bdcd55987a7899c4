/** The known ways to make an HTTP/2 server work or buffer. Each takes a connection on which nothing has been sent yet. */
import type { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { FrameType } from "#etcd-api/server/http2/http2.ts";
import {
  data,
  frame,
  HELLO,
  headers,
  httpHeaders,
  rstStream,
  settings,
  windowUpdate,
} from "#test/unit/etcd-api/server/support/frames.ts";
import { encodeUnread } from "../requests.ts";

const FLOOD_BYTES = 200_000;
const FLOOD_HELD_MS = 10_000;
const LARGE_WINDOW = 2 ** 30;
/** Enough responses to fill the kernel's buffers. */
const FILLING_REQUESTS = 20;
const TINY_WINDOWS = 5000;

const startPost = (id: number): Buffer => headers(id, httpHeaders("POST", "/new"));

/** @param buildFrames Gets the next unused stream ID. */
function buildFlood(opening: readonly Buffer[], buildFrames: (id: number) => Buffer[]): Buffer {
  const length = Math.ceil(FLOOD_BYTES / Buffer.concat(buildFrames(1)).length);
  const frames = Array.from({ length }, (_, at) => buildFrames(2 * at + 3));
  return Buffer.concat([HELLO, ...opening, ...frames.flat()]);
}

/** Returns the floods of CVE-2019-9511 to 9518, CVE-2023-44487, CVE-2024-27316 and CVE-2025-8671 by name. */
export function buildFrameFloods(): Readonly<Record<string, Buffer>> {
  return {
    "rapid reset": buildFlood([], (id) => [startPost(id), rstStream(id)]),
    "provoked reset": buildFlood([], (id) => [startPost(id), windowUpdate(id, 0)]),
    "excess stream": buildFlood([], (id) => [startPost(id)]),
    PING: buildFlood([], () => [frame(FrameType.ping, 0, 0, Buffer.alloc(8))]),
    SETTINGS: buildFlood([], () => [settings()]),
    PRIORITY: buildFlood([], (id) => [frame(FrameType.priority, 0, id, Buffer.alloc(5))]),
    "empty DATA": buildFlood([startPost(1)], () => [data(1, Buffer.alloc(0), false)]),
    "tiny DATA": buildFlood([startPost(1)], () => [data(1, Buffer.from("a"), false)]),
    CONTINUATION: buildFlood([frame(FrameType.headers, 0, 1)], () => [
      frame(FrameType.continuation, 0, 1, Buffer.alloc(300)),
    ]),
  };
}

/** Leaves the server's replies unread. */
export function sendFrameFlood(socket: Socket, flood: Buffer): void {
  socket.pause().write(flood);
  socket.setTimeout(FLOOD_HELD_MS, () => socket.destroy());
}

/** Fills the kernel's buffers, and then lets the server write one more response a byte at a time. */
export async function openWindowByteByByte(socket: Socket): Promise<void> {
  const request = httpHeaders("GET", "/openapi.json");
  socket.pause().setNoDelay();
  socket.write(encodeUnread(windowUpdate(0, LARGE_WINDOW), headers(1, request, true)));
  for (let n = 1; n <= FILLING_REQUESTS && !socket.destroyed; n++) {
    const id = 2 * n + 1;
    socket.write(Buffer.concat([headers(id, request, true), windowUpdate(id, LARGE_WINDOW)]));
    await pause(50);
  }
  for (let n = 0; n < TINY_WINDOWS && !socket.destroyed; n++) {
    socket.write(windowUpdate(1, 1));
    await pause(5);
  }
  socket.destroy();
}
