/**
 * Links between members that can be cut individually. Each member advertises a port here, which forwards to its
 * listener. The caller is identified by `X-Server-From` in a connection's first request.
 */
import { connect, createServer, type Socket } from "node:net";
import { getFreePort } from "../ports.ts";
import type { Lab } from "./lab.ts";

/** The largest head that a request between members can have. */
const HEAD_BYTES_MAX = 8192;

interface Wire {
  readonly to: string;
  /** The member ID of the caller. Undefined if it has not identified itself. */
  from: string | undefined;
  readonly sockets: readonly [Socket, Socket];
}

/** A cut link either closes its connections or stops forwarding. */
export type CutKind = "broken" | "silent";

export class PeerLinks {
  readonly #lab: Lab;
  readonly #wires = new Set<Wire>();
  /** Names of members by their ids in hex. */
  readonly #names = new Map<string, string>();
  /** The key `a b` covers a's requests to b and their responses. */
  readonly #cuts = new Map<string, CutKind>();

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Opens a port that forwards to a member's `listenPort`, and returns it for the member to advertise. */
  async advertise(name: string, listenPort: number): Promise<number> {
    const port = await getFreePort();
    const server = createServer((caller) => this.#join(caller, connect(listenPort, "127.0.0.1"), name));
    this.#lab.onClose(() => {
      server.close();
      for (const { sockets } of this.#wires) for (const socket of sockets) socket.destroy();
    });
    await new Promise<void>((resolve) => {
      server.listen(port, "127.0.0.1", resolve);
    });
    return port;
  }

  /** Registers a member's ID. Its connections cannot be cut before that. */
  registerId(name: string, id: string): void {
    this.#names.set(id, name);
  }

  /** Cuts the link in both directions. */
  cut(a: string, b: string, kind: CutKind = "broken"): void {
    this.#cuts.set(`${a} ${b}`, kind);
    this.#cuts.set(`${b} ${a}`, kind);
    for (const wire of this.#wires) this.#enforce(wire);
  }

  /** Restores all links. Silenced connections resume. */
  heal(): void {
    this.#cuts.clear();
    for (const { sockets } of this.#wires) for (const socket of sockets) socket.resume();
  }

  #join(caller: Socket, callee: Socket, to: string): void {
    const wire: Wire = { to, from: undefined, sockets: [caller, callee] };
    this.#wires.add(wire);
    const end = (): void => {
      this.#wires.delete(wire);
      caller.destroy();
      callee.destroy();
    };
    let head = "";
    for (const [from, onto] of [
      [caller, callee],
      [callee, caller],
    ] as const) {
      from.setNoDelay(true);
      from.on("error", end).on("close", end);
      from.on("data", (bytes) => {
        if (from === caller && wire.from === undefined && head.length < HEAD_BYTES_MAX) {
          head += bytes.toString("latin1");
          wire.from = /^x-server-from: *([0-9a-f]+)\r$/im.exec(head)?.[1];
          this.#enforce(wire);
        }
        if (!onto.destroyed && !onto.write(bytes)) {
          from.pause();
          onto.once("drain", () => {
            if (this.#findCut(wire) === undefined) from.resume();
          });
        }
      });
    }
  }

  #findCut({ from, to }: Wire): CutKind | undefined {
    return from === undefined ? undefined : this.#cuts.get(`${this.#names.get(from)} ${to}`);
  }

  #enforce(wire: Wire): void {
    const kind = this.#findCut(wire);
    if (kind === undefined) return;
    for (const socket of wire.sockets) {
      if (kind === "broken") socket.destroy();
      else socket.pause();
    }
  }
}
