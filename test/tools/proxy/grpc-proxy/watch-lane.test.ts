import { EventEmitter, once } from "node:events";
import { expect, test } from "vitest";
import { bytesOfLatin1, latin1Of } from "../../../../src/lib/latin1.ts";
import { silentLogger } from "../../../../src/lib/logger.ts";
import type { UpstreamStream } from "../../../../src/tools/proxy/grpc-proxy/upstream.ts";
import { type Watcher, WatchLane } from "../../../../src/tools/proxy/grpc-proxy/watch-lane.ts";
import { type Event, newEvent, newKeyValue } from "../../../../src/wire/proto/gen/kv.ts";
import {
  decodeWatchRequest,
  encodeWatchResponse,
  newResponseHeader,
  newWatchCreateRequest,
  newWatchResponse,
  type WatchRequest,
  type WatchResponse,
} from "../../../../src/wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "../../../../src/wire/proto/rpc-error.ts";

/** A member's end of a watch stream. */
class Member extends EventEmitter {
  readonly asked: WatchRequest[] = [];

  write(message: Uint8Array): boolean {
    this.asked.push(decodeWatchRequest(message));
    return true;
  }

  cancel(): void {
    // Nobody listens any more.
  }

  says(fields: Partial<WatchResponse>): void {
    this.emit(
      "data",
      encodeWatchResponse(newWatchResponse({ header: newResponseHeader({ revision: 7 }), ...fields })),
    );
  }
}

interface Client {
  readonly heard: WatchResponse[];
  readonly failed: Promise<Error>;
}

interface Opened {
  /** The stream that is opened next. */
  readonly next: () => Promise<Member>;
  readonly watch: (key: string) => Client;
}

function openLane(): Opened {
  const opened = new EventEmitter();
  const lane = new WatchLane({
    upstream: {
      stream() {
        const member = new Member();
        // The lane has to take the stream first.
        queueMicrotask(() => opened.emit("stream", member));
        return member as unknown as UpstreamStream;
      },
    },
    metadata: {},
    counts: { cacheHits: 0, cacheMisses: 0, cacheKeys: 0, watchersCoalescing: 0, eventsCoalescing: 0 },
    logger: silentLogger,
    onEmpty: () => undefined,
  });
  const watch = (key: string): Client => {
    const heard: WatchResponse[] = [];
    const failed = Promise.withResolvers<Error>();
    const client = {
      send: (response: WatchResponse) => heard.push(response),
      forget: () => undefined,
      fail: failed.resolve,
    };
    const request = newWatchCreateRequest({ key: bytesOfLatin1(key) });
    const watcher: Watcher = { client, id: 3, request, nextRevision: 0, isCreated: false, header: undefined };
    lane.add(watcher);
    return { heard, failed: failed.promise };
  };
  const next = async (): Promise<Member> => ((await once(opened, "stream")) as [Member])[0];
  return { next, watch };
}

const event = (revision: number): Event =>
  newEvent({ kv: newKeyValue({ key: bytesOfLatin1("a"), modRevision: revision }) });

test("a refusal names no watch: it is of the one that was asked for first", async () => {
  const { next, watch } = openLane();
  const begun = next();
  const [allowed, refused, later] = [watch("a"), watch("b"), watch("c")];
  const member = await begun;
  expect(member.asked.map(({ createRequest }) => latin1Of(createRequest?.key ?? new Uint8Array()))).toEqual([
    "a",
    "b",
    "c",
  ]);
  member.says({ watchId: 1, created: true });
  const refusal = { watchId: -1, created: true, canceled: true, cancelReason: "permission denied" };
  member.says(refusal);
  member.says({ watchId: 3, created: true });
  expect(allowed.heard).toMatchObject([{ watchId: 3, created: true, canceled: false }]);
  expect(refused.heard).toMatchObject([refusal]);
  expect(later.heard).toMatchObject([{ watchId: 3, created: true, canceled: false }]);
});

test("a stream that breaks is opened again, and its watches go on where they were", async () => {
  const { next, watch } = openLane();
  const begun = next();
  const { heard } = watch("a");
  const first = await begun;
  first.says({ watchId: 1, created: true });
  first.says({ watchId: 1, events: [event(8), event(9)] });
  const again = next();
  first.emit("error", new RpcError(Code.unavailable, "Connection dropped"));
  const member = await again;
  expect(member.asked).toMatchObject([{ createRequest: { startRevision: 10 } }]);
  member.says({ watchId: 1, created: true });
  member.says({ watchId: 1, events: [event(10)] });
  expect(heard.map(({ created, events }) => [created, events.length])).toEqual([
    [true, 0],
    [false, 2],
    [false, 1],
  ]);
});

test("a watch whose history is compacted leaves the member's stream: no progress would be told there", async () => {
  const { next, watch } = openLane();
  const begun = next();
  const [old, current] = [watch("a"), watch("b")];
  const member = await begun;
  for (const watchId of [1, 2]) member.says({ watchId, created: true });
  member.says({ watchId: 1, canceled: true, compactRevision: 5 });
  expect(old.heard.at(-1)).toMatchObject({ canceled: true, compactRevision: 5 });
  expect(current.heard).toHaveLength(1);
  expect(member.asked.at(-1)).toMatchObject({ cancelRequest: { watchId: 1 } });
});

test("who requires a leader is told that there is none", async () => {
  const { next, watch } = openLane();
  const begun = next();
  const { failed } = watch("a");
  (await begun).emit("error", RPC_ERRORS.noLeader);
  expect(await failed).toBe(RPC_ERRORS.noLeader);
});
