import { EventEmitter, on, once } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { bytesOfLatin1, latin1Of } from "#lib/bytes/latin1.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { type Watcher, WatchLane } from "#tools/proxy/grpc-proxy/watch-lane.ts";
import { type Event, newEvent, newKeyValue } from "#wire/proto/gen/kv.ts";
import {
  newResponseHeader,
  newWatchCreateRequest,
  newWatchResponse,
  type WatchRequest,
  type WatchResponse,
} from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";

/** A member's end of a watch stream. */
class Member extends EventEmitter {
  readonly requests: WatchRequest[] = [];

  write(request: WatchRequest): void {
    this.requests.push(request);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<WatchResponse> {
    for await (const [response] of on(this, "data")) yield response as WatchResponse;
  }

  async respond(fields: Partial<WatchResponse>): Promise<void> {
    this.emit("data", newWatchResponse({ header: newResponseHeader({ revision: 7 }), ...fields }));
    await nextTurn();
  }
}

interface Client {
  readonly received: WatchResponse[];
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
        setImmediate(() => opened.emit("stream", member));
        return Promise.resolve(member as never);
      },
    },
    metadata: {},
    counts: { cacheHits: 0, cacheMisses: 0, cacheKeys: 0, watchersCoalescing: 0, eventsCoalescing: 0 },
    logger: silentLogger,
    onEmpty: () => undefined,
  });
  const watch = (key: string): Client => {
    const received: WatchResponse[] = [];
    const failed = Promise.withResolvers<Error>();
    const client = {
      send: (response: WatchResponse) => received.push(response),
      forget: () => undefined,
      fail: failed.resolve,
    };
    const request = newWatchCreateRequest({ key: bytesOfLatin1(key) });
    const watcher: Watcher = { client, id: 3, request, nextRevision: 0, isCreated: false, header: undefined };
    lane.add(watcher);
    return { received, failed: failed.promise };
  };
  const next = async (): Promise<Member> => ((await once(opened, "stream")) as [Member])[0];
  return { next, watch };
}

const event = (revision: number): Event =>
  newEvent({ kv: newKeyValue({ key: bytesOfLatin1("a"), modRevision: revision }) });

test("a refusal names no watch: it applies to the oldest pending one", async () => {
  const { next, watch } = openLane();
  const begun = next();
  const [allowed, refused, later] = [watch("a"), watch("b"), watch("c")];
  const member = await begun;
  expect(
    member.requests.map(({ createRequest }) => latin1Of(createRequest?.key ?? new Uint8Array())),
  ).toEqual(["a", "b", "c"]);
  await member.respond({ watchId: 1, created: true });
  const refusal = { watchId: -1, created: true, canceled: true, cancelReason: "permission denied" };
  await member.respond(refusal);
  await member.respond({ watchId: 3, created: true });
  expect(allowed.received).toMatchObject([{ watchId: 3, created: true, canceled: false }]);
  expect(refused.received).toMatchObject([refusal]);
  expect(later.received).toMatchObject([{ watchId: 3, created: true, canceled: false }]);
});

test("a stream that breaks is opened again, and its watches go on where they were", async () => {
  const { next, watch } = openLane();
  const begun = next();
  const { received } = watch("a");
  const first = await begun;
  await first.respond({ watchId: 1, created: true });
  await first.respond({ watchId: 1, events: [event(8), event(9)] });
  const again = next();
  first.emit("error", new RpcError(Code.unavailable, "Connection dropped"));
  const member = await again;
  expect(member.requests).toMatchObject([{ createRequest: { startRevision: 10 } }]);
  await member.respond({ watchId: 1, created: true });
  await member.respond({ watchId: 1, events: [event(10)] });
  expect(received.map(({ created, events }) => [created, events.length])).toEqual([
    [true, 0],
    [false, 2],
    [false, 1],
  ]);
});

test("a watch whose history is compacted leaves the member's stream: it would block progress responses", async () => {
  const { next, watch } = openLane();
  const begun = next();
  const [old, current] = [watch("a"), watch("b")];
  const member = await begun;
  for (const watchId of [1, 2]) await member.respond({ watchId, created: true });
  await member.respond({ watchId: 1, canceled: true, compactRevision: 5 });
  expect(old.received.at(-1)).toMatchObject({ canceled: true, compactRevision: 5 });
  expect(current.received).toHaveLength(1);
  expect(member.requests.at(-1)).toMatchObject({ cancelRequest: { watchId: 1 } });
});

test("a client that requires a leader gets the no-leader error", async () => {
  const { next, watch } = openLane();
  const begun = next();
  const { failed } = watch("a");
  (await begun).emit("error", RPC_ERRORS.noLeader);
  expect(await failed).toBe(RPC_ERRORS.noLeader);
});
