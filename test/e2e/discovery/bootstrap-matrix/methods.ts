/** The ways to bootstrap. Each creates a token for three members. */
import { FOUNDERS, PEER_PORT, type Site } from "./site.ts";

export interface Token {
  /** The flags with which a member uses the token. */
  readonly flags: readonly string[];
  /** The discovery URL and the domain of a DNS token. */
  readonly dns?: { readonly url: string; readonly domain: string };
}

const CUSTOM_NAME = "my-cluster";

export const METHODS = {
  URL: createUrlToken,
  "custom URL": createCustomUrlToken,
  "v3 token": createV3Token,
  "custom v3 token": createCustomV3Token,
  SRV: (site: Site) => createDnsToken(site, "http"),
  "SRV with TLS": (site: Site) => createDnsToken(site, "https"),
};

async function createUrlToken({ service }: Site): Promise<Token> {
  return { flags: ["--discovery", await service.newToken("size=3")] };
}

async function createCustomUrlToken({ service }: Site): Promise<Token> {
  const url = `${service.url}/v2/keys/discovery/${CUSTOM_NAME}`;
  await service.curl("--fail-with-body", "-X", "PUT", "-d", "value=3", `${url}/_config/size`);
  return { flags: ["--discovery", url] };
}

async function createV3Token({ service }: Site): Promise<Token> {
  const token = new URL(await service.newToken("size=3")).pathname.slice(1);
  return { flags: ["--discovery-token", token, "--discovery-endpoints", service.url] };
}

async function createCustomV3Token(site: Site): Promise<Token> {
  const { url } = site.service;
  await site.etcdctl(url, "put", `/_etcd/registry/${CUSTOM_NAME}/_config/size`, "3");
  return { flags: ["--discovery-token", CUSTOM_NAME, "--discovery-endpoints", url] };
}

async function createDnsToken(site: Site, scheme: "http" | "https"): Promise<Token> {
  const members = FOUNDERS.map(({ name, host }) => `member=${name}=${scheme}://${host}:${PEER_PORT}`);
  const url = await site.service.newToken(members.join("&"));
  const domain = await site.service.fetchDomain(url);
  if (scheme === "https") await site.enableTls(domain);
  return { flags: ["--discovery-srv", domain], dns: { url, domain } };
}
