/** The questions about a registry. Wording, TTLs and SRV weights are left out, because releases change them on purpose. */
import type { Answers } from "../fixture.ts";
import { ADMIN_KEY, SERVICE, type Site, withKey } from "../site.ts";

/** What the creator of a token knows about it. */
export interface StoredToken {
  readonly name: string;
  readonly path: string;
  /** The domains under which it has DNS records. */
  readonly origins: readonly string[];
  /** The query of `/new`. */
  readonly query?: string;
  readonly ownerKey?: string;
  readonly idempotencyKey?: string;
}

interface Listing {
  readonly node?: { readonly nodes?: readonly { key: string; value: string; createdIndex: number }[] };
}

interface Status {
  readonly state: string;
  readonly size: number;
  readonly created_at: string;
  readonly expires_at?: string;
  readonly members: readonly { role: string; name: string; peer_urls: readonly string[] }[];
}

const SRV_SERVICES = ["server", "server-ssl", "client", "client-ssl", "server-blue"];

/** Reads every token, and then changes them. */
export async function askRegistry(site: Site, tokens: readonly StoredToken[]): Promise<Answers> {
  const { body } = await site.requestOk("GET", `${SERVICE}/admin/tokens`, withKey(ADMIN_KEY));
  const list = (JSON.parse(body) as { tokens: { token: string; label?: string }[] }).tokens;
  const askAdmin = (token: StoredToken): Answers => {
    const entry = list.find((each) => token.path.endsWith(each.token));
    return { "admin list": entry === undefined ? "missing" : (entry.label ?? "listed") };
  };
  const answers: Answers = {};
  const add = ({ name }: StoredToken, more: Answers): void => {
    for (const [question, answer] of Object.entries(more)) answers[`${name}: ${question}`] = answer;
  };
  for (const token of tokens)
    add(token, { ...(await askHttp(site, token)), ...(await askDns(site, token)), ...askAdmin(token) });
  for (const token of tokens) add(token, await changeToken(site, token));
  return answers;
}

async function askHttp(site: Site, { name, path }: StoredToken): Promise<Answers> {
  const url = SERVICE + path;
  const listing = await site.request("GET", url);
  // The service only remembers for some days why a token is gone, so nothing else about it is lasting.
  if (name === "deleted") return { listing: listing.status };
  const nodes =
    listing.status === 200 ? ((JSON.parse(listing.body) as Listing).node?.nodes ?? []) : undefined;
  return {
    listing:
      nodes?.map(({ key, value, createdIndex }) => `${key} ${value} ${createdIndex}`) ?? listing.status,
    ...(await askStatus(site, url)),
    "?domain": (await site.request("GET", `${url}?domain`)).body.slice(0, 100),
  };
}

export async function askStatus(site: Site, url: string): Promise<Answers> {
  const response = await site.request("GET", `${url}?status`);
  if (response.status !== 200) return { status: response.status };
  const { state, size, created_at, expires_at = "never", members } = JSON.parse(response.body) as Status;
  const lines = members.map(({ role, name, peer_urls }) => `${role} ${name} ${peer_urls.join()}`);
  return { status: [state, size, created_at, lines], expires: expires_at };
}

async function askDns(site: Site, { origins }: StoredToken): Promise<Answers> {
  const answers: Answers = {};
  for (const origin of origins)
    for (const service of SRV_SERVICES) {
      const name = `_etcd-${service}._tcp.${origin}`;
      const targets = await site.resolve(name, "SRV");
      if (targets.length > 0) answers[`SRV ${name}`] = targets;
      for (const host of targets.map((target) => target.replace(/:\d+$/, "")))
        if (host.endsWith(origin))
          answers[`addresses of ${host}`] = [
            ...(await site.resolve(host, "A")),
            ...(await site.resolve(host, "AAAA")),
          ];
    }
  return answers;
}

async function changeToken(site: Site, token: StoredToken): Promise<Answers> {
  const { name, path, query, idempotencyKey, ownerKey } = token;
  const url = SERVICE + path;
  const answers: Answers = {};
  if (idempotencyKey !== undefined) {
    const headers = { "idempotency-key": idempotencyKey };
    const again = await site.request("POST", `${SERVICE}/new?${query}`, { headers });
    answers["/new again"] = again.body === url ? "same token" : again.status;
  }
  if (name === "waiting") {
    for (const n of [8, 9])
      await site.requestOk("PUT", `${url}/f${n}`, { form: { value: `late${n}=http://10.0.1.${n}:2380` } });
    const { body } = await site.requestOk("GET", `${url}?status`);
    answers["after two more members"] = (JSON.parse(body) as Status).state;
  }
  if (ownerKey !== undefined && name !== "deleted") {
    const responses = [
      await site.request("DELETE", url),
      await site.request("DELETE", url, withKey(ownerKey)),
    ];
    answers["DELETE without and with its owner key"] = responses.map(({ status }) => status < 300);
  }
  return answers;
}
