/** The ordinary client's DNS queries over UDP. Linux only. */
import { createSocket } from "node:dgram";
import { EventEmitter, once } from "node:events";
import { readFileSync } from "node:fs";
import { buildSrvQuery } from "./requests.ts";
import { HOST } from "./traffic.ts";

/** The time after which glibc, Go and dig repeat a query. It is long enough to count as a gross delay. */
const RETRY_MS = 5000;

export class DnsProbe {
  readonly #port: number;
  readonly #retryMs: number;
  readonly #replies = new EventEmitter().setMaxListeners(0);
  readonly #socket = createSocket("udp4", (reply) => this.#replies.emit(String(reply.readUInt16BE())));
  #id = 0;

  constructor(port: number, retryMs = RETRY_MS) {
    this.#port = port;
    this.#retryMs = retryMs;
  }

  /**
   * Waits for the answer to an SRV query. If the machine stalls the service during a flood, its socket overflows, and
   * the kernel drops everybody's datagrams. The service cannot prevent that, so we then ask again, as a resolver does.
   * Without such drops we only ask once, because then the service itself has lost the query.
   */
  async ask(domain: string, signal: AbortSignal): Promise<void> {
    this.#id = (this.#id + 1) % 65_536;
    const query = buildSrvQuery(domain, this.#id);
    const send = (): void => this.#socket.send(query, this.#port, HOST);
    send();
    using _retries = setInterval(() => {
      if (hasOverflowed(this.#port)) send();
    }, this.#retryMs);
    await once(this.#replies, String(this.#id), { signal });
  }

  close(): void {
    this.#socket.close();
  }
}

/** Returns whether the kernel has ever dropped a datagram for the socket on this port. */
function hasOverflowed(port: number): boolean {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  return readFileSync("/proc/net/udp", "utf8")
    .split("\n")
    .map((line) => line.trim().split(/ +/))
    .some((columns) => columns[1]?.endsWith(suffix) === true && Number(columns.at(-1)) > 0);
}
