/** HTTP connections to members: with TLS as flags say, and through a proxy where the environment names one. */
import { Agent, buildConnector, type Dispatcher, interceptors, ProxyAgent } from "undici";
import { socketHost, ZonedUrl } from "../../../wire/net/zoned-url.ts";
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
  /** By endpoint. */
  readonly #opened = new Map<string, Dispatcher>();

  /** @param timeoutMs For a connection. */
  constructor(tls: ClientTls | undefined, timeoutMs: number, environment: Environment) {
    this.#tls = tls;
    this.#timeoutMs = timeoutMs;
    this.#environment = environment;
  }

  readonly for = (endpoint: string): Dispatcher => {
    const url = new ZonedUrl(endpoint);
    const { protocol, port } = url;
    const isSecure = protocol === "https:";
    const target = Number(port) || PORTS[isSecure ? "https:" : "http:"];
    const host = socketHost(url);
    const proxy = proxyFor(host, target, this.#environment, isSecure ? "HTTPS_PROXY" : "HTTP_PROXY");
    const known = this.#opened.get(endpoint);
    if (known !== undefined) return known;
    const dispatcher = this.#open(url, proxy).compose(
      interceptors.redirect({ maxRedirections: REDIRECTS_MAX }),
    );
    this.#opened.set(endpoint, dispatcher);
    return dispatcher;
  };

  close(): void {
    for (const dispatcher of this.#opened.values()) void dispatcher.destroy();
  }

  #open(url: URL, proxy: URL | undefined): Agent | ProxyAgent {
    const connect = { timeout: this.#timeoutMs, ...this.#tls?.options() };
    // Each request has its own limit, and a watch none.
    const limits = { headersTimeout: 0, bodyTimeout: 0 };
    if (proxy === undefined) {
      const dial = buildConnector(connect);
      return new Agent({
        // The URLs of undici have no IPv6 zone.
        connect: (to, done) => dial(to.host === url.host ? { ...to, hostname: socketHost(url) } : to, done),
        ...limits,
      });
    }
    return new ProxyAgent({ uri: proxy.href, requestTls: connect, proxyTunnel: false, ...limits });
  }
}
