/**
 * One HTTP/2 connection to a member, for gRPC calls. It is Node's own: a command is over before grpc-js is loaded. Source:
 * grpc-go `internal/transport/http2_client.go`.
 */
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { connect as connectPlain, isIP, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { connect as connectSecure } from "node:tls";
import { withoutZone } from "../../../lib/ipv6-zone.ts";
import { addressOf, type EndpointUrl, readEndpoint } from "../../../wire/grpc/endpoint-url.ts";
import type { ClientTls } from "../../../wire/pki/tls.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";
import { canceled, Exchange } from "./grpc-call.ts";
import type { Rpc } from "./rpc.ts";

export interface ConnectionOptions {
  /** Whether a URL without a scheme means TLS. */
  readonly isSecure: boolean;
  /** For URLs that mean TLS. */
  readonly tls: () => ClientTls;
  /** 0: connections are not tried. */
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
}

const RETRY_MS = 100;
const RETRY_MS_MAX = 1000;
/** grpc-go's least. */
const KEEPALIVE_LEAST_MS = 10_000;
/** What a member may send before it has to wait for us: a snapshot from far away is as fast as this. */
const WINDOW_BYTES = 4 * 1024 * 1024;
/** `grpc-timeout` has eight digits. */
const TIMEOUT_MS_MAX = 99_999_999;

export class Connection {
  /** When the member is there, after as many tries as it takes. Rejects when it is closed before. */
  readonly ready: Promise<this>;
  readonly #endpoint: EndpointUrl;
  readonly #options: ConnectionOptions;
  readonly #closing = new AbortController();
  #session: ClientHttp2Session | undefined;
  #calls = 0;

  constructor(url: string, options: ConnectionOptions) {
    this.#endpoint = readEndpoint(url, options.isSecure);
    this.#options = options;
    this.ready = this.#connect();
  }

  /** Whether it takes calls; it does not connect again. */
  get isOpen(): boolean {
    return this.#session !== undefined && !this.#session.closed && !this.#session.destroyed;
  }

  /** @param deadline As of `Date.now()`. */
  start<Q, R>(rpc: Rpc<Q, R>, headers: Readonly<Record<string, string>>, deadline: number): Exchange<Q, R> {
    const session = this.#session;
    if (session === undefined) throw new TypeError("a call on a connection that is not ready");
    const timeoutMs = Math.max(1, Math.ceil(deadline - Date.now()));
    const stream = session.request({
      ":method": "POST",
      ":scheme": this.#endpoint.isSecure ? "https" : "http",
      ":authority": this.#endpoint.host === "" ? "localhost" : withoutZone(this.#endpoint.target),
      ":path": rpc.path,
      te: "trailers",
      "content-type": "application/grpc",
      "user-agent": "quorate-ctl",
      ...(timeoutMs <= TIMEOUT_MS_MAX && { "grpc-timeout": `${timeoutMs}m` }),
      ...headers,
    });
    this.#calls += 1;
    stream.once("close", () => {
      this.#calls -= 1;
    });
    return new Exchange(rpc, stream, () => this.#loss(), timeoutMs);
  }

  /** @param told Once it is ready: when it is gone, whoever has ended it. */
  onClose(told: () => void): void {
    this.#session?.once("close", told);
  }

  /** Calls that are under way fail. */
  close(): void {
    this.#closing.abort();
    this.#session?.destroy();
  }

  #loss(): RpcError | undefined {
    if (this.#closing.signal.aborted) return canceled();
    if (this.#session?.destroyed !== true) return undefined;
    return new RpcError(Code.unavailable, "error reading from server: EOF");
  }

  async #connect(): Promise<this> {
    for (let waitMs = RETRY_MS; ; waitMs = Math.min(2 * waitMs, RETRY_MS_MAX)) {
      if (await this.#hasConnected()) return this;
      await pause(waitMs, undefined, { signal: this.#closing.signal });
    }
  }

  async #hasConnected(): Promise<boolean> {
    const socket = await this.#dial().catch(() => undefined);
    if (socket === undefined || this.#closing.signal.aborted) {
      socket?.destroy();
      return false;
    }
    const session = connectHttp2("http://member", {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
      // What a member sends is as large as it is: without a limit here, as in etcdctl.
      maxSessionMemory: Number.MAX_SAFE_INTEGER,
    });
    this.#session = session;
    // What becomes of it is told by its end.
    session.on("error", () => undefined);
    if (!(await isThere(session))) return false;
    session.setLocalWindowSize(WINDOW_BYTES);
    this.#keepAlive(session);
    return true;
  }

  async #dial(): Promise<Socket> {
    const { target, host, isSecure } = this.#endpoint;
    const address = addressOf(target);
    const tunnel = await tunnelTo(address);
    if (!isSecure) return tunnel ?? connectPlain({ ...address, noDelay: true });
    const { checkServerIdentity: check, ...tls } = this.#options.tls().options();
    return connectSecure({
      ...address,
      ...(tunnel !== undefined && { socket: tunnel }),
      ...tls,
      // An address is no name to ask for (RFC 6066 §3).
      ...(host !== "" && isIP(host) === 0 && { servername: host }),
      ALPNProtocols: ["h2"],
      checkServerIdentity: (_name, certificate) => (host === "" ? undefined : check?.(host, certificate)),
    });
  }

  /** A connection that has died without a word ends, and its calls with it. */
  #keepAlive(session: ClientHttp2Session): void {
    const { keepaliveMs, keepaliveTimeoutMs } = this.#options;
    if (keepaliveMs <= 0) return;
    const pinging = setInterval(
      () => {
        if (this.#calls === 0) return;
        const late = setTimeout(() => session.destroy(), keepaliveTimeoutMs);
        session.ping(() => clearTimeout(late));
      },
      Math.max(KEEPALIVE_LEAST_MS, keepaliveMs),
    );
    pinging.unref();
    session.once("close", () => clearInterval(pinging));
  }
}

/** @returns undefined where no proxy is between. @throws where it does not let us through. */
async function tunnelTo(address: ReturnType<typeof addressOf>): Promise<Socket | undefined> {
  const { HTTPS_PROXY, https_proxy } = process.env;
  if ("path" in address || !(HTTPS_PROXY || https_proxy)) return undefined;
  const { connectThrough, proxyFor } = await import("../http-proxy.ts");
  const proxy = proxyFor(address.host, address.port, process.env);
  return proxy && connectThrough(proxy, address.host, address.port);
}

/** Whoever speaks HTTP/2 begins with its settings. */
function isThere(session: ClientHttp2Session): Promise<boolean> {
  return new Promise((resolve) => {
    session.once("remoteSettings", () => resolve(true));
    session.once("close", () => resolve(false));
  });
}
