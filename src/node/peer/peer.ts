/** The channels to and from one other member (etcd `rafthttp/peer.go`). */
import type { ServerResponse } from "node:http";
import type { DialTarget } from "#net/client/dial-target.ts";
import type { Message } from "#raft/message.ts";
import { chooseChannel } from "./channel-choice.ts";
import { CommitNotices } from "./commit-notices.ts";
import { PeerLink } from "./peer-link.ts";
import { Pipeline } from "./pipeline.ts";
import { Prober } from "./prober.ts";
import type { StreamType } from "./streams/stream-codec.ts";
import { StreamReader } from "./streams/stream-reader.ts";
import { StreamWriter } from "./streams/stream-writer.ts";
import type { TransportContext } from "./transport-context.ts";

export class Peer {
  readonly link: PeerLink;
  readonly #writers: Readonly<Record<StreamType, StreamWriter>>;
  readonly #readers: readonly StreamReader[];
  readonly #pipeline: Pipeline;
  readonly #prober: Prober;
  readonly #ended: Promise<unknown>;
  readonly #notices = new CommitNotices();
  #noticeTimer: NodeJS.Timeout | undefined = undefined;

  constructor(context: TransportContext, id: bigint, urls: readonly DialTarget[]) {
    const link = new PeerLink(context, id, urls, context.stats.addPeer(id));
    this.link = link;
    this.#writers = { message: new StreamWriter(link, "message"), msgapp: new StreamWriter(link, "msgapp") };
    const deliver = (m: Message): void => {
      this.#notices.onReceived(m, performance.now());
      context.deliver(m);
    };
    this.#readers = [new StreamReader(link, "msgapp", deliver), new StreamReader(link, "message", deliver)];
    this.#pipeline = new Pipeline(link);
    this.#prober = new Prober(link);
    this.#ended = Promise.all(this.#readers.map((reader) => reader.run()));
  }

  /** Sends a message, or returns false if it had to be dropped. Stream messages are buffered until `flush`. */
  send(m: Message): boolean {
    const due = this.#notices.offer(m, performance.now());
    if (!due.includes(m)) {
      clearTimeout(this.#noticeTimer);
      this.#noticeTimer = setTimeout(() => this.#sendNotice(), this.#notices.waitMs);
    }
    return due.every((each) => this.#sendNow(each));
  }

  flush(): void {
    this.#writers.msgapp.flush();
    this.#writers.message.flush();
  }

  attach(type: StreamType, response: ServerResponse): void {
    this.#writers[type].attach(response);
  }

  keepAlive(intervalMs: number): void {
    this.#writers.msgapp.keepAlive(intervalMs);
    this.#writers.message.keepAlive(intervalMs);
  }

  /** Closes all channels, and resolves when both stream readers have ended. */
  async stop(): Promise<void> {
    clearTimeout(this.#noticeTimer);
    this.#sendNotice();
    for (const reader of this.#readers) reader.stop();
    this.#writers.msgapp.close();
    this.#writers.message.close();
    this.#pipeline.stop();
    this.#prober.stop();
    await this.#ended;
  }

  #sendNow(m: Message): boolean {
    const { message, msgapp } = this.#writers;
    const channel = chooseChannel(m, { message: message.isAttached, msgapp: msgapp.isAttached });
    return channel === "pipeline" ? this.#pipeline.send(m) : this.#writers[channel].send(m);
  }

  /**
   * Sends the commit notice that was held back. If it is dropped, Raft need not be told, because the next heartbeat
   * repeats the commit index.
   */
  #sendNotice(): void {
    const notice = this.#notices.release();
    if (notice !== undefined && this.#sendNow(notice)) this.flush();
  }
}
