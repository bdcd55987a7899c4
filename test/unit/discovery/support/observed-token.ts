/** One token of a whole running service, which a test edits and reads only through the service's ports. */
import assert from "node:assert/strict";
import { vi } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { getDnsLabel } from "#discovery/rules/dns/dns-label.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { signForUrl } from "#test/support/sign-for-service.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { getStoreFlags, STORE } from "#test/support/test-store.ts";
import { V3TestClient } from "../v3/client.ts";
import { descriptor, registration } from "./signed-messages.ts";
import { ADMIN_KEY, startService } from "./start-service.ts";

type Service = Awaited<ReturnType<typeof startService>>;
type Fields = Record<string, string> | string;

export type TokenKind = "open" | "v3" | "custom" | "DNS" | "signed";
/** The last bytes of the members' addresses, in ascending order. */
export type Members = readonly number[] | "no token";

export const LABEL = "observed";

export const formatPeerUrl = (n: number): string => `http://10.0.0.${n}:2380`;
export const formatMember = (n: number): string => `m${n}=${formatPeerUrl(n)}`;

export class ObservedToken {
  /** Until another kind of token is created, this is the name of a custom token. */
  name = "discovery/mine";
  readonly #service: Service;
  readonly #settings: { readonly label: string; readonly domain?: string };
  readonly #key = new TokenKey();
  /** The host names that SRV records have ever pointed to. */
  readonly #targets = new Set<string>();

  private constructor(service: Service, domain: string | undefined) {
    this.#service = service;
    this.#settings = { label: LABEL, ...(domain && { domain }) };
  }

  /** Starts the service. @param domain The token's own domain, below example.com. */
  static async prepare(domain?: string): Promise<ObservedToken> {
    const flags = [
      ...getStoreFlags(createTemporaryFolder()),
      "--dns-allow-domain=example.com",
      "--token-ttl=1h",
    ];
    return new ObservedToken(await startService(flags), domain);
  }

  get path(): string {
    return this.name.includes("/") ? `/v2/keys/${this.name}` : `/${this.name}`;
  }

  /** Creates the token with the members 1 and 2. Unless it is a DNS token, it waits for a third. */
  async create(kind: TokenKind): Promise<void> {
    if (kind === "DNS") return this.mint("POST", `member=${formatMember(1)}&member=${formatMember(2)}`);
    if (kind === "signed") await this.sign(descriptor(Date.now()));
    else if (kind === "custom") await this.send("PUT", `${this.path}/_config/size`, "value=3");
    else await this.mint("POST", "size=3");
    for (const n of [1, 2]) {
      if (kind === "signed") await this.sign(registration(Date.now(), n));
      else if (kind === "v3") await this.putV3(`members/a${n}`, formatMember(n));
      else await this.send("PUT", `${this.path}/a${n}`, { value: formatMember(n) });
    }
  }

  // ---- requests, which must succeed

  async mint(method: string, query: string): Promise<void> {
    const response = await this.send(method, `/new?${query}&${String(new URLSearchParams(this.#settings))}`);
    this.name = new URL(await response.text()).pathname.slice(1);
  }

  async restore(query: string): Promise<void> {
    await this.send("PUT", `/admin/tokens/${this.name}?${query}`, this.#settings);
  }

  /** Sends a form with the admin key. */
  send(method: string, path: string, fields?: Fields): Promise<Response> {
    const body = fields === undefined ? null : new URLSearchParams(fields);
    return this.#fetch(path, { method, body, headers: { Authorization: `Bearer ${ADMIN_KEY}` } });
  }

  /** Reports that the members with these numbers form a cluster, and serve clients on port 4001. */
  async sync(numbers: readonly number[]): Promise<void> {
    const members = numbers.map((n) => ({
      id: `a${n}`,
      name: `m${n}`,
      peer_urls: [formatPeerUrl(n)],
      client_urls: [`http://10.0.0.${n}:4001`],
      is_learner: false,
    }));
    const answers = members.map(({ id, client_urls: [url = ""] }) => ({ url, member_id: id }));
    await this.#service.admin.sendSync(this.name, {
      views: [{ cluster_id: "c1", members, answers }],
      switch_to: "c1",
    });
  }

  async sign(message: Unsigned): Promise<void> {
    this.name = this.#key.token;
    const hasSettings = message.purpose === "descriptor" || message.purpose === "report";
    const envelope = await signForUrl(
      this.#service.url,
      this.#key,
      hasSettings ? { ...message, ...this.#settings } : message,
    );
    await this.#fetch(`${this.path}?signed`, { method: "POST", body: JSON.stringify(envelope) });
  }

  async putV3(key: string, value: string): Promise<void> {
    await new V3TestClient(this.#service.url).put(
      `/_etcd/registry/${this.name.split("/").at(-1)}/${key}`,
      value,
    );
  }

  /** Signs in to the console, searches for the token, and submits a form for it. */
  async submitInConsole(path: string, fields: Fields = {}): Promise<void> {
    const post = (to: string, form: Fields, cookie = ""): Promise<Response> =>
      this.#fetch(to, {
        method: "POST",
        body: new URLSearchParams(form),
        headers: { origin: this.#service.url, cookie },
      });
    const signedIn = await post("/admin/sign-in", { key: ADMIN_KEY });
    const cookie = signedIn.headers.get("set-cookie")?.split(";")[0];
    const found = await post("/admin/list", { search: this.name }, cookie);
    await post(`${path}?${found.headers.get("location")?.split("?")[1]}`, fields, cookie);
  }

  async #fetch(path: string, init: RequestInit): Promise<Response> {
    const response = await fetch(this.#service.url + path, { ...init, redirect: "manual" });
    if (response.status >= 400)
      throw new Error(`${path} answered ${response.status}: ${await response.text()}`);
    return response;
  }

  // ---- what clients see

  async readStatus(): Promise<TokenStatus | undefined> {
    const response = await fetch(`${this.#service.url}${this.path}?status`);
    return [404, 410].includes(response.status) ? undefined : ((await response.json()) as TokenStatus);
  }

  /** Checks HTTP, the default zone and the token's own domain. This also puts the DNS answers into the service's cache. */
  async expectMembers(expected: Members): Promise<void> {
    const urls = (await this.readStatus())?.members.flatMap((member) => member.peer_urls);
    const hosts = urls?.map((url) => new URL(url).hostname);
    assert.deepEqual({ http: hosts === undefined ? "no token" : toMembers(hosts) }, { http: expected });
    // A custom token that was created over gRPC has no DNS records.
    if (this.name.startsWith("_etcd/")) return;
    const domains = [
      `${getDnsLabel({ token: this.name as Token })}.discovery.internal`,
      this.#settings.domain,
    ];
    for (const domain of domains.filter((each) => each !== undefined)) {
      const check = async () =>
        assert.deepEqual([domain, await this.#resolveMembers(domain)], [domain, expected]);
      // With etcd, DNS learns of an edit through a watch, whose event may come after the response.
      await (STORE === "etcd" ? vi.waitFor(check, WAIT_TIMEOUT_MS) : check());
    }
  }

  async #resolveMembers(domain: string): Promise<Members> {
    const { resolver } = this.#service;
    const summary = await resolver.resolveTxt(domain).catch(toNoRecords);
    const resolve = (service: string) => resolver.resolveSrv(`${service}._tcp.${domain}`).catch(toNoRecords);
    const servers = await resolve("_etcd-server");
    const isWaiting = summary.join().includes("sealed=false");
    if (isWaiting) assert.deepEqual(servers, [], `${domain} must have no server records yet`);
    const records = isWaiting ? await resolve("_etcd") : servers;
    for (const { name } of records) this.#targets.add(name);
    // Ask for the former members too, whose addresses must have gone with their SRV records.
    const targets = [...this.#targets].filter((name) => name.endsWith(domain));
    const addresses = (
      await Promise.all(targets.map((name) => resolver.resolve4(name).catch(toNoRecords)))
    ).flat();
    assert.equal(addresses.length, records.length, `${domain} must have one address for each SRV record`);
    if (summary.length + records.length === 0) return "no token";
    assert.match(summary.join(), new RegExp(`registered=${records.length},`));
    return toMembers(addresses);
  }
}

function toMembers(addresses: readonly string[]): Members {
  return addresses.map((address) => Number(address.replace("10.0.0.", ""))).toSorted((a, b) => a - b);
}

function toNoRecords(error: NodeJS.ErrnoException): never[] {
  if (error.code === "ENOTFOUND" || error.code === "ENODATA") return [];
  throw error;
}
