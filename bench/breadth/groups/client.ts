/** `DiscoveryClient`, beside the same requests written with `fetch`. Both use one service, and the CPU time is the client's. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runInParallel } from "#bench/keep-alive-client.ts";
import { checkContains, checkEqual } from "#bench/load/check.ts";
import { createServerFolder } from "#bench/run.ts";
import { importApi } from "#bench/servers/checkout.ts";
import { startQuorate } from "#bench/servers/quorate.ts";
import { computeMemberId, MEMBERS } from "#bench/zone.ts";
import { PAGE_TOKENS_MAX } from "#discovery-api/messages/admin-api.ts";
import type { DiscoveryClient } from "#index";
import { EnvironmentError } from "#lib/errors.ts";
import { createPeer, listOurs, prepare } from "../contenders.ts";
import { type Group, lazily } from "../group.ts";
import { type Charged, repeat } from "../measures.ts";
import { formatCount } from "../requests.ts";

const LISTED_TOKENS = 1000;

/** The work of the rows. Each method that reads something resolves to a count, which is checked. */
interface Client extends Charged {
  create(): Promise<string>;
  readSize(url: string): Promise<number>;
  /** Resolves to the number of members, once the cluster is complete. */
  register(url: string, name: string, peerUrl: string): Promise<number>;
  list(limit: number): Promise<number>;
}

export async function compareClient(group: Group): Promise<void> {
  const key = randomBytes(32).toString("hex");
  const tokens = group.scale(LISTED_TOKENS);
  const getService = lazily(async () => {
    const keyFile = join(createServerFolder(group.run, group.createName()), "admin-keys");
    writeFileSync(keyFile, `bench ${key}\n`, { mode: 0o600 });
    const { url } = await startQuorate(group.run, group.createName(), undefined, undefined, {
      "--admin-key": keyFile,
    });
    await runInParallel(tokens, (client) => client.createToken(url));
    return url;
  });
  const clients = [
    ...listOurs(group, async (checkout) => {
      const { DiscoveryClient } = await importApi(checkout);
      return adaptLibrary(new DiscoveryClient(await getService(), { key }));
    }),
    createPeer("fetch", async () => createFetchClient(await getService(), key)),
  ];
  const list = async (client: Client): Promise<void> =>
    checkEqual("listed tokens", await client.list(tokens), tokens);
  await group.compare({ title: `list() of ${formatCount(tokens)} tokens` }, clients, repeat(1, list));
  await group.compare(
    { title: "create()" },
    clients,
    repeat(1, async (client) => checkContains(await client.create(), "http://")),
  );
  await group.compare(
    { title: "status()" },
    prepare(clients, async (client) => ({ ...client, url: await client.create() })),
    repeat(1, async (client) => checkEqual("size of a token", await client.readSize(client.url), MEMBERS)),
  );
  await group.compare({ title: `create(), and register() of ${MEMBERS}` }, clients, repeat(1, bootstrap));
}

async function bootstrap(client: Client): Promise<void> {
  const url = await client.create();
  const register = async (_: unknown, at: number): Promise<void> =>
    checkEqual("members", await client.register(url, `infra${at}`, `http://10.0.0.${10 + at}:2380`), MEMBERS);
  await Promise.all(Array.from({ length: MEMBERS }, register));
}

function adaptLibrary(client: DiscoveryClient): Client {
  return {
    pids: [process.pid],
    create: async () => (await client.create({ size: MEMBERS })).url,
    readSize: async (url) => (await client.status(url)).size,
    register: async (url, name, peerUrl) =>
      (await client.register(url, { name, peerUrls: [peerUrl] })).members.length,
    list: async (limit) => (await client.list({ limit })).length,
  };
}

function createFetchClient(serviceUrl: string, key: string): Client {
  const send = async (url: string, options?: RequestInit): Promise<Response> => {
    const response = await fetch(url, options);
    if (!response.ok)
      throw new EnvironmentError("benchmark_failed", `${url}: ${response.status} ${await response.text()}`);
    return response;
  };
  const read = async <T>(url: string, options?: RequestInit): Promise<T> =>
    (await send(url, options)).json() as Promise<T>;
  return {
    pids: [process.pid],
    create: async () => (await send(`${serviceUrl}/new?size=${MEMBERS}`, { method: "POST" })).text(),
    readSize: async (url) => (await read<{ size: number }>(`${url}?status`)).size,
    register: async (url, name, peerUrl) => {
      const body = new URLSearchParams({ value: `${name}=${peerUrl}` });
      await read(`${url}/${computeMemberId(peerUrl, url)}?prevExist=false`, { method: "PUT", body });
      for (;;) {
        const response = await send(url);
        const { node } = (await response.json()) as { node: { nodes: unknown[] } };
        if (node.nodes.length >= MEMBERS) return node.nodes.length;
        await read(
          `${url}?recursive=true&wait=true&waitIndex=${Number(response.headers.get("x-etcd-index")) + 1}`,
        );
      }
    },
    list: async (limit) => {
      const headers = { authorization: `Bearer ${key}` };
      let count = 0;
      let cursor: string | undefined;
      do {
        const query = new URLSearchParams({
          limit: String(Math.min(PAGE_TOKENS_MAX, limit - count)),
          ...(cursor && { cursor }),
        });
        const page = await read<{ tokens: unknown[]; next?: string }>(
          `${serviceUrl}/admin/tokens?${query.toString()}`,
          { headers },
        );
        count += page.tokens.length;
        cursor = page.next;
      } while (cursor && count < limit);
      return count;
    },
  };
}
