/** `quorate serve` as a process of its own, on a registry that outlives it. */
import { join } from "node:path";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { getFreePort } from "../ports.ts";
import { ENDPOINT, getStoreFlags, selectByStore } from "../test-store.ts";
import { QUORATE } from "./binaries.ts";
import type { Certificate } from "./certificates.ts";
import { eventually } from "./eventually.ts";
import type { Lab, Place } from "./lab.ts";
import type { Program } from "./program.ts";

const SERVING = /ready to serve discovery requests/;
/** Keeps a service from looking at clusters. Unlike the flag, it does not stop a release that cannot look, and a flag wins. */
export const NO_LOOKS = { QUORATE_FOLLOW: "off" } as const;

export interface QuorateOptions {
  /** Another version of quorate. */
  readonly binary?: string;
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly place?: Place;
  /** `127.0.0.1`, or the address that its clients see. */
  readonly host?: string;
  readonly port?: number;
  /** `HOST:PORT` for DNS. Without it, the service uses a free port. */
  readonly dns?: string;
  /** Serves https with this certificate. */
  readonly tls?: Certificate & { readonly ca: string };
}

/** The fields of a token's status that the tests read. */
export interface Status {
  readonly size: number;
  readonly missing: number;
  readonly expires_at?: string;
  readonly warnings: readonly string[];
  readonly members: readonly { readonly id: string; readonly name: string; readonly role: string }[];
}

/** A service that keeps its address and registry across restarts. */
export class Quorate {
  readonly url: string;
  readonly dns: string;
  readonly #lab: Lab;
  readonly #options: QuorateOptions;
  #program: Program;
  #registry = "registry";

  private constructor(lab: Lab, options: QuorateOptions, url: string, dns: string) {
    this.#lab = lab;
    this.#options = options;
    this.url = url;
    this.dns = dns;
    this.#program = this.#start();
  }

  static async start(lab: Lab, options: QuorateOptions = {}): Promise<Quorate> {
    const { host = "127.0.0.1", port = await getFreePort(), tls } = options;
    const scheme = tls === undefined ? "http" : "https";
    const dns = options.dns ?? `127.0.0.1:${await getFreePort()}`;
    const service = new Quorate(lab, options, `${scheme}://${host}:${port}`, dns);
    await service.#program.waitForOutput(SERVING);
    return service;
  }

  get program(): Program {
    return this.#program;
  }

  /** Ends the process by `signal` and starts another on the same registry and address. */
  async restart(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    await this.#program.stop(signal);
    this.#program = this.#start();
    await this.#program.waitForOutput(SERVING);
  }

  /** Restarts the service with an empty registry. */
  async loseRegistry(): Promise<void> {
    this.#registry += "-new";
    await this.restart("SIGKILL");
  }

  /** Backs up the registry while the service runs. @returns the backup's file. */
  async backUp(): Promise<string> {
    const file = join(this.#lab.dir, "backup.db");
    const data = join(this.#lab.dir, this.#registry);
    await this.#lab.ok(QUORATE, ["registry", "backup", ...getStoreFlags(data), file]);
    return file;
  }

  /** Restarts the service with the registry of a backup. */
  async restore(file: string): Promise<void> {
    this.#registry += "-restored";
    const data = join(this.#lab.dir, this.#registry);
    const target = selectByStore({ sqlite: [data], etcd: [ENDPOINT, `--to-prefix=${data}/`] });
    await this.#lab.ok(QUORATE, ["registry", "copy", "--from", file, "--to", ...target]);
    await this.restart("SIGKILL");
  }

  /** `GET /new`. @returns the discovery URL. */
  async newToken(query = "size=3"): Promise<string> {
    return this.curl("--fail-with-body", `/new?${query}`);
  }

  /** `quorate new --signed`. @returns the join URL. */
  async newSignedToken(size = 3): Promise<string> {
    const { place, tls } = this.#options;
    const trust = tls === undefined ? [] : ["--discovery-cacert", tls.ca];
    const args = ["new", "--signed", `--size=${size}`, `--server=${this.url}`, ...trust];
    // Notes on standard error surround the URL.
    return /^quorate(?:\+http)?:\/\/\S+$/m.exec(await this.#lab.ok(QUORATE, args, { place }))?.[0] ?? "";
  }

  /** Prepares a token of the caller's choice, as etcd guides do with another etcd. @returns the discovery URL. */
  async createCustomToken(name: string, size: number): Promise<string> {
    return prepareCustomToken(this.#lab, this.url, name, size);
  }

  /** Runs a silent curl in the service's network. @param args The last argument is a path or a full URL. */
  async curl(...args: readonly string[]): Promise<string> {
    const target = new URL(args.at(-1) ?? "", this.url).href;
    const { place, tls } = this.#options;
    const trust = tls === undefined ? [] : ["--cacert", tls.ca];
    return this.#lab.ok("curl", ["-sS", ...trust, ...args.slice(0, -1), target], { place });
  }

  /** `GET /TOKEN?domain`. */
  async fetchDomain(discoveryUrl: string): Promise<string> {
    return this.curl("--fail-with-body", `${toPageUrl(discoveryUrl)}?domain`);
  }

  async status(discoveryUrl: string): Promise<Status> {
    return JSON.parse(
      await this.curl("-H", "Accept: application/vnd.quorate+json", toPageUrl(discoveryUrl)),
    ) as Status;
  }

  /** Waits until the machines with these peer URLs have announced themselves, so that an operator's command finds them. */
  async awaitAnnouncements(joinUrl: string, peerUrls: readonly string[]): Promise<void> {
    await eventually(`${peerUrls.join(", ")} have announced themselves`, async () => {
      const state = await this.curl(`${withoutSecret(joinUrl)}?signed`);
      const { announcements = [] } = JSON.parse(state) as { announcements?: { message: string }[] };
      return peerUrls.every((url) => announcements.some(({ message }) => message.includes(url))) || undefined;
    });
  }

  #start(): Program {
    const data = join(this.#lab.dir, this.#registry);
    const args = ["serve", "--listen-http", this.url, "--listen-dns", this.dns, ...getStoreFlags(data)];
    const { binary = QUORATE, flags = [], env = {}, place, tls } = this.#options;
    args.push(...flags);
    if (tls !== undefined) args.push("--cert-file", tls.cert, "--key-file", tls.key);
    const follow = this.#mayReachOutside() ? NO_LOOKS : {};
    return this.#lab.start("quorate", binary, args, { place, env: { ...follow, ...env } });
  }

  /** By default, a service on loopback only asks its own machine. Any other would ask made-up members in the real network. */
  #mayReachOutside(): boolean {
    const { host = "127.0.0.1", flags = [], env = {}, place } = this.#options;
    if (place?.isIsolated) return false;
    return host !== "127.0.0.1" || /trust.proxy|listen.http/i.test([...flags, ...Object.keys(env)].join());
  }
}

export function withoutSecret(joinUrl: string): string {
  return toPageUrl(joinUrl);
}

/** `PUT …/_config/size` on anything that keeps v2 keys. @returns the discovery URL. */
export async function prepareCustomToken(lab: Lab, url: string, name: string, size: number): Promise<string> {
  const discovery = `${url}/v2/keys/discovery/${name}`;
  const put = ["-X", "PUT", "-d", `value=${size}`, `${discovery}/_config/size`];
  await lab.ok("curl", ["-sS", "--fail-with-body", ...put]);
  return discovery;
}
