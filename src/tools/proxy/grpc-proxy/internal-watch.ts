/** A watch that the proxy needs for itself, on the streams that its clients share. */
import type { Event } from "../../../wire/proto/gen/kv.ts";
import type { WatchCreateRequest, WatchResponse } from "../../../wire/proto/gen/rpc.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { LaneClient, Watcher, WatchLane } from "./watch-lane.ts";

export interface WatchListener {
  readonly onCreated?: () => void;
  readonly onEvents: (events: readonly Event[]) => void;
  /** Not told of `stop`. @param reason Undefined: the history that it wanted is compacted. */
  readonly onOver: (reason: RpcError | undefined) => void;
}

export class OwnWatch implements LaneClient {
  readonly #lane: WatchLane;
  readonly #watcher: Watcher;
  readonly #listener: WatchListener;

  constructor(lane: WatchLane, request: WatchCreateRequest, listener: WatchListener) {
    const { startRevision: nextRevision } = request;
    this.#lane = lane;
    this.#listener = listener;
    this.#watcher = { client: this, id: 0, request, nextRevision, isCreated: false, header: undefined };
    lane.add(this.#watcher);
  }

  stop(): void {
    this.#lane.delete(this.#watcher);
  }

  send({ created, canceled, events, compactRevision, cancelReason }: WatchResponse): void {
    if (canceled) {
      this.#listener.onOver(
        compactRevision > 0 ? undefined : new RpcError(Code.permissionDenied, cancelReason),
      );
    } else if (created) this.#listener.onCreated?.();
    else if (events.length > 0) this.#listener.onEvents(events);
  }

  forget(): void {
    // It was told so by an answer.
  }

  fail(error: RpcError): void {
    this.stop();
    this.#listener.onOver(error);
  }
}
