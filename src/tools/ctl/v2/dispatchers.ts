/** HTTP connections to members: with TLS as flags say, and through a proxy where the environment names one. */
import { Agent, type Dispatcher, interceptors, ProxyAgent } from "undici";
import type { ClientTls } from "../../../wire/pki/tls.ts";
import type { Environment } from "../command.ts";
import { proxyFor } from "../http-proxy.ts";

/** As Go's client. */
const REDIRECTS_MAX = 10;
const PORTS = { "http:": 80, "https:": 443 } as const;

export class Dispatchers {
  readonly #tls: ClientTls | undefined;
  readonly #timeoutMs: number;
  readonly #environment: Environment;
  /** By the URL of a proxy; empty for none. */
  readonly #opened = new Map<string, Dispatcher>();

  /** @param timeoutMs For a connection. */
  constructor(tls: ClientTls | undefined, timeoutMs: number, environment: Environment) {
    this.#tls = tls;
    this.#timeoutMs = timeoutMs;
    this.#environment = environment;
  }

  readonly for = (endpoint: string): Dispatcher => {
    const { protocol, hostname, port } = new URL(endpoint);
    const isSecure = protocol === "https:";
    const target = Number(port) || PORTS[isSecure ? "https:" : "http:"];
    const host = hostname.replace(/^\[(.*)\]$/, "$1");
    const proxy = proxyFor(host, target, this.#environment, isSecure ? "HTTPS_PROXY" : "HTTP_PROXY");
    const known = this.#opened.get(proxy?.href ?? "");
    if (known !== undefined) return known;
    const dispatcher = this.#open(proxy).compose(interceptors.redirect({ maxRedirections: REDIRECTS_MAX }));
    this.#opened.set(proxy?.href ?? "", dispatcher);
    return dispatcher;
  };

  close(): void {
    for (const dispatcher of this.#opened.values()) void dispatcher.destroy();
  }

  #open(proxy: URL | undefined): Agent | ProxyAgent {
    const connect = { timeout: this.#timeoutMs, ...this.#tls?.options() };
    // Each request has its own limit, and a watch none.
    const limits = { headersTimeout: 0, bodyTimeout: 0 };
    if (proxy === undefined) return new Agent({ connect, ...limits });
    return new ProxyAgent({ uri: proxy.href, requestTls: connect, proxyTunnel: false, ...limits });
  }
}
