/** The description of a flood: one valid request, which the attacker sends on many connections. */

import type { Victim } from "../attack.ts";
import { buildHttpRequest } from "../requests.ts";

export interface Flood {
  readonly target: "filled-service" | "filled-public" | "filled-node";
  readonly protocol: "http" | "grpc" | "tcp" | "udp";
  /** The default is the client port, or the DNS port for `tcp` and `udp`. */
  readonly port?: "peerPort" | "metricsPort" | "tlsPort";
  /** An HTTP route as "METHOD /path?query", or the path of a gRPC method. */
  readonly route: string;
  /**
   * Builds a whole HTTP request, a gRPC message or a DNS query.
   * @param n The request's number, from 0.
   */
  readonly request: (victim: Victim, n: number) => Uint8Array;
  /**
   * A status with which the handler itself may reject this request, because a success would disrupt the victim or could
   * not be repeated.
   */
  readonly rejection?: number | undefined;
  /** An additional status that means "too many requests". etcd's API gives some of these errors the code Unknown. */
  readonly busy?: number | undefined;
  /** Whether the response is an endless stream. The attacker then reconnects several times a second. */
  readonly isOpenEnded?: boolean | undefined;
  /** Whether the flood destroys data that other floods need. */
  readonly needsOwnVictim?: boolean | undefined;
}

export type Floods = Readonly<Record<string, Flood>>;

export interface HttpOptions extends Pick<Flood, "port" | "rejection" | "busy" | "isOpenEnded"> {
  /** Distinguishes floods of one route in their names. */
  readonly variant?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The default type is a form. */
  readonly body?: string | Uint8Array;
}

export type HttpTable = readonly (readonly [route: string, options?: HttpOptions])[];

export const PAGE = {
  variant: "page",
  headers: { Accept: "text/html", "Sec-Fetch-Mode": "navigate", "Upgrade-Insecure-Requests": "1" },
};
export const EVENTS = { variant: "events", headers: { Accept: "text/event-stream" }, isOpenEnded: true };

/**
 * Builds the floods of a table of routes. In a route, a header or a text body, `{n}` stands for the request's number,
 * and any other `{name}` for that entry of the victim's `facts`.
 */
export function buildHttpFloods(target: Flood["target"], prefix: string, table: HttpTable): Floods {
  const floods = table.map(([route, { variant, headers, body = "", ...options } = {}]): [string, Flood] => {
    const request = ({ facts }: Victim, n: number): Buffer => {
      const fill = (text: string): string =>
        text.replace(/\{(\w+)\}/g, (_, name: string) => facts[name] ?? String(n + 1));
      const filled = Object.entries(headers ?? {}).map(([name, value]) => [name, fill(value)] as const);
      return buildHttpRequest(
        fill(route),
        typeof body === "string" ? fill(body) : body,
        Object.fromEntries(filled),
      );
    };
    const name = `${prefix} ${route}${variant === undefined ? "" : ` (${variant})`}`;
    return [name, { target, protocol: "http", route, request, ...options }];
  });
  return Object.fromEntries(floods);
}
