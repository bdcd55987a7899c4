/** A client's channel to one member, by its URL, with grpc-js. */
import { isIP } from "node:net";
import { Client, type ClientOptions, credentials } from "@grpc/grpc-js";
import type { ClientTls } from "../pki/tls.ts";
import { channelTarget } from "./channel-target.ts";
import { readEndpoint } from "./endpoint-url.ts";

export interface ChannelOptions {
  /** Whether a URL without a scheme means TLS. */
  readonly isSecure: boolean;
  /** Called for URLs that mean TLS. */
  readonly tls: () => ClientTls;
  /** 0: connections are not tried. */
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly more: ClientOptions;
}

/** grpc-go's least. */
const KEEPALIVE_LEAST_MS = 10_000;
/** A name to ask for where there is only an address: TLS takes no addresses there (RFC 6066 §3). */
const NAMELESS = "address.invalid";

/** Nothing is connected yet. */
export function openChannel(url: string, options: ChannelOptions): Client {
  const { target, host, isSecure } = readEndpoint(url, options.isSecure);
  const clientOptions: ClientOptions = {
    ...options.more,
    ...(options.keepaliveMs > 0 && {
      "grpc.keepalive_time_ms": Math.max(KEEPALIVE_LEAST_MS, options.keepaliveMs),
      "grpc.keepalive_timeout_ms": options.keepaliveTimeoutMs,
    }),
    ...(isSecure && isIP(host) !== 0 && { "grpc.ssl_target_name_override": NAMELESS }),
  };
  if (!isSecure) return new Client(channelTarget(target), credentials.createInsecure(), clientOptions);
  const { secureContext, rejectUnauthorized = true, checkServerIdentity } = options.tls().options();
  if (secureContext === undefined) throw new TypeError("TLS options without a context");
  const channel = credentials.createFromSecureContext(secureContext, {
    rejectUnauthorized,
    // By what was connected to, whatever name was asked for.
    checkServerIdentity: (_name, certificate) =>
      host === "" || checkServerIdentity === undefined ? undefined : checkServerIdentity(host, certificate),
  });
  return new Client(channelTarget(target), channel, clientOptions);
}
