/** The attacker's requests and connections. They never throw, and count their outcomes. */

import { Agent, request } from "node:https";
import { isIPv6, type Socket } from "node:net";
import { createSecureContext } from "node:tls";
import { CHALLENGE_HEADER } from "#discovery-api/signed/messages.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";
import { FORM } from "#test/support/lab/rig/http.ts";
import { type Tally } from "#test/support/lab/rig/measure.ts";
import { openConnection } from "../traffic.ts";
import { HOST, SERVICE_IPV6 } from "./addresses.ts";

/** The cheapest key exchange, so that the attacker leaves the CPU to the service. */
const TLS = { secureContext: createSecureContext({ ecdhCurve: "X25519" }), rejectUnauthorized: false };
const agent = new Agent({ ...TLS, keepAlive: true, maxSockets: 2, maxFreeSockets: 2 });

export function getServiceAddress(from: string): string {
  return isIPv6(from) ? SERVICE_IPV6 : CLIENT_ADDRESS;
}

export class AttackerClient {
  /** The number of each status and error code. */
  readonly outcomes: Tally = new Map();

  /** The last challenge that each path has given. */
  readonly challenges = new Map<string, string>();

  count(outcome: string | number, times = 1): void {
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + times);
  }

  describeOutcomes(): string {
    return Array.from(this.outcomes, ([outcome, times]) => `${outcome}: ${times}`)
      .toSorted()
      .join(", ");
  }

  /**
   * Sends a request. Returns the start of the body, or undefined unless the status is 2xx.
   * @param route Such as `GET /about`.
   */
  send(from: string, route: string, body = "", headers = {}): Promise<string | undefined> {
    const [method, path = ""] = route.split(" ");
    const where = { agent, host: getServiceAddress(from), localAddress: from, method, path };
    return new Promise((resolve) => {
      const sent = request({ ...where, headers: { Host: HOST, ...FORM, ...headers } }, (response) => {
        const { statusCode = 0 } = response;
        let start = "";
        this.count(statusCode);
        const challenge = response.headers[CHALLENGE_HEADER];
        if (typeof challenge === "string") this.challenges.set(path, challenge);
        response.once("data", (chunk: Buffer) => (start = chunk.toString("latin1", 0, 200)));
        response.on("close", () => resolve(statusCode < 300 ? start : undefined));
      });
      sent.on("error", (error: NodeJS.ErrnoException) => {
        this.count(error.code ?? "error");
        resolve(undefined);
      });
      sent.end(body);
    });
  }

  /** Opens a connection to a plain port, or to port 443 with a protocol for TLS. Resolves when it has closed. */
  hold(from: string, to: number | "h2" | "http/1.1", use: (socket: Socket) => void): Promise<void> {
    const isPlain = typeof to === "number";
    const address = { host: getServiceAddress(from), port: isPlain ? to : 443, localAddress: from };
    const start = (socket: Socket): void => {
      this.count("connected");
      use(socket.resume());
    };
    const tls = isPlain ? undefined : { ...TLS, ALPNProtocols: [to] };
    const connection = openConnection(address, tls, start, ({ code }) => this.count(code ?? "error"));
    return new Promise((resolve) => void connection.on("close", () => resolve()));
  }
}
