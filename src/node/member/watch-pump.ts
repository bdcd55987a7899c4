/** Makes those who watch the keyspace be told: what is new at once, what they have missed bit by bit. */
import type { WatchHub } from "../state/mvcc/watch-hub.ts";

export class WatchPump {
  private readonly hub: WatchHub;
  private readonly failed: (error: unknown) => void;
  private next: NodeJS.Immediate | undefined = undefined;
  private isStopped = false;

  /** @param failed Is told what went wrong, which is a bug. */
  constructor(hub: WatchHub, failed: (error: unknown) => void) {
    this.hub = hub;
    this.failed = failed;
  }

  start(): void {
    this.hub.onBehind = () => this.soon();
  }

  /** Entries were applied. */
  applied(): void {
    this.hub.flush();
  }

  stop(): void {
    this.isStopped = true;
    this.hub.onBehind = undefined;
    clearImmediate(this.next);
  }

  /** Not at once: who has begun to watch is to hear that first. */
  private soon(): void {
    this.next ??= setImmediate(() => this.go());
  }

  /** One slice in each turn of the event loop: others have their turn, too. */
  private go(): void {
    this.next = undefined;
    if (this.isStopped) return;
    try {
      if (this.hub.catchUp()) this.soon();
    } catch (error) {
      this.failed(error);
    }
  }
}
