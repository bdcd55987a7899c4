/**
 * Tracks the front ends that share a registry, and compares their access flags. A client can choose any front end, so
 * the most permissive one determines what the client may do. Each front end describes itself whenever it announces its
 * time (etcd/peer-clocks.ts).
 */
import { hostname } from "node:os";
import type { Logger } from "pino";
import { joinHostPort } from "#lib/host-port.ts";
import { isJsonObject } from "#lib/json-object.ts";
import type { ServeOptions } from "../config/serve-flags.ts";

/** Front ends announce their time every 30 s. One that is silent for this long no longer counts. */
export const SILENCE_MS_MAX = 100_000;
/** The maximum number of other front ends to track. */
const PEERS_MAX = 100;

export interface FrontEnd {
  /**
   * The host name and the first address. The name stays the same across restarts, so that new flags replace the old
   * ones.
   */
  readonly name: string;
  /** The flags that decide who may do what. A key file only appears as `set`, because a hash would allow guessing. */
  readonly access: Readonly<Record<string, unknown>>;
}

export interface PeerFrontEnd {
  readonly name: string;
  /** Such as `--new-key is unset there and set here`. */
  readonly differences: readonly string[];
}

export function describeFrontEnd(options: ServeOptions): FrontEnd {
  const { access, listenHttp, tls } = options;
  const { host = "", port = 0 } = listenHttp[0] ?? {};
  return {
    name: `${hostname()} (${joinHostPort(host, port)})`,
    access: {
      "new-key": access.newKeyFile === undefined ? "unset" : "set",
      "admin-key": access.generatesAdminKey ? "unset" : "set",
      "require-owner-key": access.requireOwnerKey,
      "private-metrics": options.privateMetrics,
      "client-cert-auth": tls?.trustedCaFile !== undefined,
      "allow-custom-tokens": options.allowCustomTokens,
      "dns-allow-domain": options.dnsAllowedDomains.toSorted().join(",") || "unset",
    },
  };
}

export class FrontEnds {
  readonly own: FrontEnd;
  readonly #logger: Logger;
  readonly #peers = new Map<string, PeerFrontEnd & { readonly heardAt: number }>();

  constructor(own: FrontEnd, logger: Logger) {
    this.own = own;
    this.#logger = logger;
  }

  /** Returns the other running front ends. A new front end knows them all after 30 s. */
  listPeers(): readonly PeerFrontEnd[] {
    this.#forgetSilent();
    return [...this.#peers.values()];
  }

  /**
   * Records another front end's description, and warns once if its access flags differ from ours.
   * @param announced The other front end's `own`.
   */
  receive(announced: unknown): void {
    if (!isJsonObject(announced)) return;
    const { name, access } = announced;
    if (typeof name !== "string" || !isJsonObject(access)) return;
    this.#forgetSilent();
    const known = this.#peers.get(name);
    if (known === undefined && this.#peers.size === PEERS_MAX) return;
    const differences = Object.entries(this.own.access)
      .filter(([flag, value]) => flag in access && access[flag] !== value)
      .map(([flag, value]) => `--${flag} is ${String(access[flag])} there and ${String(value)} here`);
    this.#peers.set(name, { name, differences, heardAt: performance.now() });
    if (differences.length > 0 && differences.join() !== known?.differences.join())
      this.#logger.warn(
        { "front-end": name, differences },
        "another front end has different access flags; give all front ends the same ones",
      );
  }

  #forgetSilent(): void {
    for (const [name, { heardAt }] of this.#peers)
      if (performance.now() - heardAt > SILENCE_MS_MAX) this.#peers.delete(name);
  }
}
