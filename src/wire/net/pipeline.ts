/**
 * An HTTP/1.1 client may run ahead of its answers (pipelining, RFC 9112 §9.3.2), but not too far; and what it asks for is
 * done one after the other, as Go does: what is read then sees what was written before.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";

/**
 * Requests of one connection without an answer; one more closes it. node reads on while answers are slow, and one
 * chunk can hold thousands of requests, so a pause would come too late. Hardly any client sends even two.
 */
const UNANSWERED_MAX = 32;

class Unanswered {
  count = 0;
  readonly answered = (): void => {
    this.count -= 1;
  };
}

const unanswered = new WeakMap<Socket, Unanswered>();

/** Counts a request in, until its answer has gone out. @returns false when it was one too many. */
export function admit(socket: Socket, outgoing: ServerResponse): boolean {
  let requests = unanswered.get(socket);
  if (requests === undefined) {
    requests = new Unanswered();
    unanswered.set(socket, requests);
  }
  if (requests.count === UNANSWERED_MAX) {
    stopParser(socket);
    socket.destroy();
    return false;
  }
  requests.count += 1;
  outgoing.on("close", requests.answered);
  return true;
}

/** Makes Node's parser fail at the next request. It would otherwise build thousands more from the chunk it has read. */
function stopParser({ parser }: Socket & { readonly parser?: { onIncoming: () => number } | null }): void {
  if (parser) parser.onIncoming = () => -1;
}

/** Whether requests of this connection wait for their answers. */
export function hasUnanswered(socket: Socket): boolean {
  return (unanswered.get(socket)?.count ?? 0) > 0;
}

/** Serves a request when those before it on its connection have their answers; never, when the client goes before. */
export function inTurn(outgoing: ServerResponse, serve: () => void): void {
  // node gives a response the connection when it is its turn.
  if (outgoing.socket === null) outgoing.once("socket", serve);
  else serve();
}
