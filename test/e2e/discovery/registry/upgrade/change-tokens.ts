/** Tries the same changes on every token, to show the stored fields that no read reveals. Many of them are rejected. */
import type { Quorate } from "#test/support/lab/quorate.ts";
import { REPEATABLE } from "./fill-registry.ts";
import { type Responses, send, toPath } from "./read-registry.ts";
import { AS_ADMIN, findPath, listTokens } from "./site.ts";

export async function changeTokens(service: Quorate): Promise<Responses> {
  const responses: Responses = {};
  const change = async (...args: readonly string[]): Promise<void> => {
    responses[args.join(" ")] = await send(service, ...args);
  };

  for (const { token, kind } of await listTokens(service)) {
    const path = toPath(token);
    const { members } = JSON.parse(await service.curl(`${path}?status`)) as {
      members: { id: string; name: string; peer_urls: string[] }[];
    };
    const scheme = members[0]?.peer_urls[0]?.split(":")[0] ?? "http";
    for (const [at, { id, name, peer_urls }] of members.entries()) {
      const value = peer_urls.map((url) => `${name}=${url}`).join();
      if (kind === "dns")
        await change("-XPUT", `-durl=${scheme}://10.0.5.1${at}:2380`, `${path}/members/${name}`);
      else await change("-XPUT", `-dvalue=${value}`, `${path}/${id}?prevExist=false`);
    }
    await change("-XPUT", "-dvalue=late=http://10.0.6.10:2380", `${path}/e0?prevExist=false`);
    await change("-XPUT", `-durl=${scheme}://10.0.6.11:2380`, `${path}/members/Added`);
    await change("-XDELETE", `${path}/members/infra2`);
    await change("-XPATCH", AS_ADMIN, `/admin/tokens/${token}?extend=1h`);
  }

  const ownerKey = /^x-quorate-owner-key: (\S+)/im.exec(await send(service, ...REPEATABLE.owned))?.[1];
  await change("--fail-with-body", "-XDELETE", `-u:${ownerKey}`, await findPath(service, "owned"));
  await change("-XPUT", "-dvalue=3", "/v2/keys/custom/deleted/_config/size");
  await change("/new?domain=own.example.com");
  await change(`${await findPath(service, "removed")}?wait=true&recursive=true&waitIndex=1`);
  return responses;
}
