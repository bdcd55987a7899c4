/** An unset variable in a script must not turn a change into a larger one. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { expect, test } from "vitest";
import { ADMIN_KEY, startService } from "../support/start-service.ts";

const M1 = "m1=http://10.0.0.1:2380";
const CUSTOM = "/v2/keys/team";

async function start() {
  const { url, admin } = await startService();
  /** Unlike `fetch`, this leaves dot segments in the path. */
  const send = async (method: string, path: string, body = ""): Promise<number | undefined> => {
    const headers = {
      authorization: `Bearer ${ADMIN_KEY}`,
      "content-type": "application/x-www-form-urlencoded",
    };
    const sent = request(url, { method, path, headers }).end(body);
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return response.resume().statusCode;
  };
  const create = async (query: string): Promise<string> =>
    new URL(await (await fetch(`${url}/new?${query}`)).text()).pathname;
  await send("PUT", `${CUSTOM}/_config/size`, "value=3");
  const [open, dns] = [await create("size=3"), await create(`member=${M1}&member=m2=http://10.0.0.2:2380`)];
  return { send, admin, open, dns };
}

test("no deletion with an empty or dot segment deletes a token", async () => {
  const { send, admin, open, dns } = await start();
  const tokens = [open, dns, CUSTOM, `/admin/tokens${open}`, "/admin/tokens/team"];
  const ends = ["/", "//", "/?recursive=true", "/.", "/%2e", "/%2F", "/members/", "/members/..", "/a/%2E./"];
  for (const path of tokens.flatMap((token) => ends.map((end) => token + end)))
    expect([path, await send("DELETE", path)]).toEqual([path, 400]);
  expect(await send("DELETE", "/v2/keys//team")).toBe(400);
  expect(await admin.list()).toHaveLength(3);
  for (const path of [open, `${dns}/members/m2`, `/${dns}`, `${CUSTOM}?recursive=true`])
    expect([path, await send("DELETE", path)]).toEqual([path, 200]);
  expect(await admin.list()).toEqual([]);
});

test("a PUT with an empty name or ID changes nothing, but a member may use a URL that ends with a slash", async () => {
  const { send, admin, open, dns } = await start();
  expect(await send("PUT", `${dns}/members/`, `member=${M1}`)).toBe(400);
  expect(await send("PUT", "/v2/keys/ci//_config/size", "value=3")).toBe(400);
  // Without its last segment, this would be the member `abc` of the token `team`.
  expect(await send("PUT", `${CUSTOM}/abc/`, `value=${M1}`)).toBe(400);
  expect(await admin.list()).toHaveLength(3);
  for (const token of [open, CUSTOM]) {
    expect(await send("PUT", `${token}//abc`, `value=${M1}`)).toBe(201);
    expect(await send("GET", `${token}/`)).toBe(200);
  }
});

test("a purge with an empty label deletes nothing", async () => {
  const { admin } = await start();
  await admin.purge({ label: "", newerThanMs: 3_600_000, includeProtected: true, confirm: true });
  expect(await admin.list()).toHaveLength(3);
});

test("no spelling of a path gets past a reverse proxy's rule for /metrics or /admin", async () => {
  const { send } = await start();
  const prefixes = ["/x/..", "/.", "/x/%2e%2E", "/x/.%2e", "/x\\..", "/\\", "http://quorate.test/x/.."];
  for (const path of prefixes.flatMap((prefix) => [`${prefix}/metrics`, `${prefix}/admin/tokens`]))
    expect([path, await send("GET", path)]).toEqual([path, 400]);
  for (const path of ["/metrics", "/openapi.json", "/docs/search?q=/../a\\b"])
    expect([path, await send("GET", path)]).toEqual([path, 200]);
  expect(await send("PUT", "/v2/keys/.a/b..c/_config/size", "value=3")).toBe(201);
});
