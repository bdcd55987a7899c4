/** Targets for grpc-js. It builds a standard URL from a target's authority, which must therefore have no IPv6 zone. */
import { type ChannelOptions, experimental } from "@grpc/grpc-js";
import { decodeZone, withoutZone } from "../../lib/ipv6-zone.ts";

const SCHEME = "ipv6-zone";

class ZoneResolver implements experimental.Resolver {
  readonly #ipv6: experimental.Resolver;

  constructor(
    { path }: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    this.#ipv6 = experimental.createResolver({ scheme: "ipv6", path }, listener, options);
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return withoutZone(path);
  }

  updateResolution(): void {
    this.#ipv6.updateResolution();
  }

  destroy(): void {
    this.#ipv6.destroy();
  }
}

experimental.registerResolver(SCHEME, ZoneResolver);

/** @param target `HOST:PORT` or `unix:PATH` */
export function channelTarget(target: string): string {
  return /^\[.*%/.test(target) ? `${SCHEME}:${decodeZone(target)}` : target;
}
