/** A TCP proxy that can break the connection at a chosen request. */
import { connect, createServer, type Server, type Socket } from "node:net";
import type { Lab } from "./lab.ts";

export interface CuttingProxy {
  readonly url: string;
  /** Forwards the next request of `method`, and breaks the connection instead of delivering the response. */
  dropResponse(method: string): Promise<void>;
  /**
   * Forwards the next request of `method`, and breaks the connection at once.
   * @param before Called just before the request is forwarded.
   */
  breakAfter(method: string, before: () => void): Promise<void>;
}

/** The fault planned for the next request of a method. `done` is called after it. */
interface PlannedFault {
  readonly method: string;
  readonly before: (() => void) | undefined;
  readonly done: () => void;
}

/**
 * Starts the proxy on `port`.
 * @param target The destination port on 127.0.0.1.
 */
export async function startCuttingProxy(lab: Lab, target: number, port: number): Promise<CuttingProxy> {
  let planned: PlannedFault | undefined;
  const sockets = new Set<Socket>();
  const server: Server = createServer((client) => {
    const service = connect(target, "127.0.0.1");
    let carriedOut: PlannedFault | undefined;
    const cut = (): void => {
      client.destroy();
      service.destroy();
    };
    for (const socket of [client, service]) {
      sockets.add(socket);
      socket.on("error", cut);
      socket.on("close", () => {
        sockets.delete(socket);
        cut();
        carriedOut?.done();
      });
    }
    client.on("data", (bytes) => {
      if (planned !== undefined && bytes.toString("latin1").startsWith(`${planned.method} `)) {
        carriedOut = planned;
        planned = undefined;
        carriedOut.before?.();
      }
      service.write(bytes, () => {
        if (carriedOut?.before !== undefined) cut();
      });
    });
    service.on("data", (bytes) => {
      if (carriedOut === undefined) client.write(bytes);
      else cut();
    });
  });
  lab.onClose(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await new Promise<void>((resolve) => {
    server.listen(port, "127.0.0.1", resolve);
  });
  const planFault = (method: string, before: (() => void) | undefined): Promise<void> =>
    new Promise((done) => {
      planned = { method, before, done };
    });
  return {
    url: `http://127.0.0.1:${port}`,
    dropResponse: (method) => planFault(method, undefined),
    breakAfter: (method, before) => planFault(method, before),
  };
}
