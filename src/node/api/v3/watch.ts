/** `etcdserverpb.Watch`. Source: etcd `server/etcdserver/api/v3rpc/watch.go`. */
import type { ServerStream } from "../../../wire/grpc/service.ts";
import type { WatchRequest, WatchResponse } from "../../../wire/proto/gen/rpc.ts";
import { needsLeader } from "./gate.ts";
import type { OpenStreams } from "./open-streams.ts";
import { WatchStream, type WatchStreamOptions } from "./watch-stream.ts";

/** What `--experimental-watch-progress-notify-interval` is at least. */
export const PROGRESS_MS_MIN = 100;

export type WatchServiceOptions = Omit<WatchStreamOptions, "onClose" | "onEvents">;

export class WatchService {
  readonly #options: WatchServiceOptions;
  readonly #streams: OpenStreams;
  #count = 0;
  #events = 0;

  constructor(options: WatchServiceOptions, streams: OpenStreams) {
    this.#options = options;
    this.#streams = streams;
  }

  /** Streams that are open. */
  get streamCount(): number {
    return this.#count;
  }

  /** Events that were sent. */
  get eventCount(): number {
    return this.#events;
  }

  open(stream: ServerStream<WatchRequest, WatchResponse>): void {
    const onClose = (closed: WatchStream): void => {
      this.#count -= 1;
      this.#streams.delete(closed);
    };
    const onEvents = (count: number): void => {
      this.#events += count;
    };
    this.#count += 1;
    const opened = new WatchStream(stream, { ...this.#options, onClose, onEvents });
    this.#streams.add(opened, needsLeader(stream.call));
    opened.start();
  }
}
