/** `etcdserverpb.Watch`. Source: etcd `server/etcdserver/api/v3rpc/watch.go`. */
import type { ServerStream } from "#wire/grpc/service.ts";
import type { WatchRequest, WatchResponse } from "#wire/proto/gen/rpc.ts";
import { needsLeader } from "../call-checks.ts";
import { WatchStream, type WatchStreamOptions } from "./watch-stream.ts";

/** The lower bound for `--watch-progress-notify-interval`. */
export const PROGRESS_MS_MIN = 100;

/** The estimated memory for all watches of a member, which is about a million watches. More are refused. */
const WATCH_BYTES_MAX = 2 ** 30;

export interface WatchServiceOptions extends Omit<WatchStreamOptions, "usage" | "onClose" | "onEvents"> {
  readonly watchBytesMax?: number | undefined;
}

export class WatchService {
  readonly #options: WatchServiceOptions;
  readonly #usage: WatchStreamOptions["usage"];
  #count = 0;
  #events = 0;

  constructor(options: WatchServiceOptions) {
    this.#options = options;
    this.#usage = { bytes: 0, bytesMax: options.watchBytesMax ?? WATCH_BYTES_MAX };
  }

  /** The number of open streams. */
  get streamCount(): number {
    return this.#count;
  }

  /** The total number of events sent. */
  get eventCount(): number {
    return this.#events;
  }

  open(stream: ServerStream<WatchRequest, WatchResponse>): void {
    const onClose = (closed: WatchStream): void => {
      this.#count -= 1;
      this.#options.streams.delete(closed);
    };
    const onEvents = (count: number): void => {
      this.#events += count;
    };
    this.#count += 1;
    const opened = new WatchStream(stream, { ...this.#options, usage: this.#usage, onClose, onEvents });
    this.#options.streams.add(opened, needsLeader(stream.call));
    opened.start();
  }
}
