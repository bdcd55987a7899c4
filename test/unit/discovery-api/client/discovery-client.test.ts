/** The client in front of a broken or hostile service. */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";

async function createClient(respond: RequestListener): Promise<DiscoveryClient> {
  const server = createServer(respond).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return new DiscoveryClient(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { key: "key" });
}

const createClientWithResponse = (status: number, body: string): Promise<DiscoveryClient> =>
  createClient((_request, response) => response.writeHead(status).end(body));

const SUMMARY = {
  hash: "h",
  token: "t",
  kind: "open",
  state: "waiting",
  size: 3,
  registered: 0,
  proxy_count: 0,
  created_at: "2026-01-01",
};
const DETAILS = {
  ...SUMMARY,
  url: "u",
  summary: "s",
  missing: 3,
  client_port: 2379,
  permanent: false,
  lifetime: "",
  members: [],
  waiting: [],
  warnings: [],
  refusals: [],
};

test("a request fails if the server switches protocols without being asked", async () => {
  const client = await createClient(({ socket }) => {
    socket.write("HTTP/1.1 101 Switching Protocols\r\nUpgrade: other\r\nConnection: upgrade\r\n\r\n");
  });
  await expect(client.create({ size: 3 })).rejects.toThrow("switched protocols");
});

test.for([
  [400, "\u001b[2Jrefused"],
  [200, "http://host/\u001b[2J"],
  [200, "http://["],
] as const)(
  "creating a token fails without control characters on status %i with %j",
  async ([status, body]) => {
    const client = await createClientWithResponse(status, body);
    await expect(client.create({ size: 3 })).rejects.toThrow(/^\P{C}+$/u);
  },
);

test("listing tokens fails if the service repeats a cursor", async () => {
  const client = await createClientWithResponse(200, JSON.stringify({ tokens: [], next: "same" }));
  await expect(client.list()).rejects.toThrow("repeated the cursor");
});

test.for([null, {}, { ...SUMMARY, label: 1 }])("listing tokens rejects the entry %j", async (entry) => {
  const client = await createClientWithResponse(200, JSON.stringify({ tokens: [SUMMARY, entry] }));
  await expect(client.list()).rejects.toMatchObject({ code: "not_a_service" });
});

test.for([{ warnings: undefined }, { members: [{ name: "a" }] }, { refusals: [null] }])(
  "showing a token rejects details that are valid except for %o",
  async (change) => {
    expect(await (await createClientWithResponse(200, JSON.stringify(DETAILS))).show("t")).toEqual(DETAILS);
    const client = await createClientWithResponse(200, JSON.stringify({ ...DETAILS, ...change }));
    await expect(client.show("t")).rejects.toMatchObject({ code: "not_a_service" });
  },
);

test("the key goes to the server, but never to a discovery URL", async () => {
  const keys: unknown[] = [];
  const client = await createClient(({ headers, method }, response) => {
    keys.push(headers.authorization);
    response.end(method === "POST" ? `http://${headers.host}/t` : JSON.stringify(DETAILS));
  });
  await client.status((await client.create({ size: 3 })).url);
  expect(keys).toEqual(["Bearer key", undefined]);
});

test.for([
  ["status", 200, JSON.stringify({ ...DETAILS, size: "3" })],
  ["status", 404, JSON.stringify({ cause: "\u001b[2J" })],
  ["domain", 200, "example.com; reboot"],
] as const)("%s fails without control characters on status %i with %j", async ([call, status, body]) => {
  const client = await createClient(({ headers, method }, response) => {
    if (method === "POST") response.end(`http://${headers.host}/t`);
    else response.writeHead(status).end(body);
  });
  await expect(client[call]((await client.create({ size: 3 })).url)).rejects.toThrow(/^\P{C}+$/u);
});

test.for(["", "localhost:8087", "ftp://host", "http://["])("the client rejects the server %j", (server) => {
  expect(() => new DiscoveryClient(server)).toThrow("expected a URL such as");
});

test("the client's errors name its own arguments, not the flags of a command", async () => {
  const client = await createClientWithResponse(404, "");
  await expect(client.create({ size: 3 })).rejects.toThrow("the path in the server's URL is wrong");
  await expect(client.list()).rejects.toThrow("check the server's URL");
});

test("an admin request does not follow a redirect", async () => {
  const paths: string[] = [];
  const client = await createClient(({ url = "" }, response) => {
    paths.push(url);
    response.writeHead(307, { location: "/elsewhere" }).end();
  });
  await expect(client.list()).rejects.toThrow("responds with a redirect: /elsewhere");
  await expect(client.delete("a")).rejects.toThrow("responds with a redirect: /elsewhere");
  expect(paths).not.toContain("/elsewhere");
});

test("a secret in place of a token is not sent, but a custom token may end with a long hash", async () => {
  const paths: string[] = [];
  const client = await createClient(({ url = "" }, response) => {
    paths.push(url);
    response.end(JSON.stringify(DETAILS));
  });
  const secret = "5e".repeat(32);
  await expect(client.show(secret)).rejects.toMatchObject({ code: "bad_secret" });
  await expect(client.show(`http://host/${secret}`)).rejects.toThrow(
    /^this looks like the secret of a join URL[^5]*$/,
  );
  await client.show(`discovery/${secret}`);
  expect(paths).toEqual([`/admin/tokens/discovery%2F${secret}`]);
});
