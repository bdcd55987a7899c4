/** Client addresses: X-Forwarded-For is read from the right while the proxies are trusted. */
import { once } from "node:events";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { expect, test } from "vitest";
import { ClientAddresses } from "#discovery/access/client-address.ts";
import type { HttpContext } from "#discovery/http/context.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import { ipv6Loopback, loopbackNetwork } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { fakeConnection } from "../http/harness.ts";
import { openServer } from "../http/socket.ts";

function resolveClient(trusted: readonly string[], socket: string, forwardedFor?: string): string {
  const headers = forwardedFor === undefined ? {} : { "x-forwarded-for": forwardedFor };
  const c = { env: fakeConnection(socket, headers) } as unknown as HttpContext;
  return new ClientAddresses(trusted).getAddress(c);
}

const PROXIES = ["10.9.0.0/16", "2001:db8:9::/48", "192.0.2.7"];

test.each([
  // No proxy is trusted, so the header is ignored.
  [[], "10.9.0.1", "1.2.3.4", "10.9.0.1"],
  [PROXIES, "10.8.0.1", "1.2.3.4", "10.8.0.1"],
  [PROXIES, "10.9.0.1", undefined, "10.9.0.1"],
  [PROXIES, "10.9.0.1", "", "10.9.0.1"],
  [PROXIES, "10.9.0.1", "1.2.3.4", "1.2.3.4"],
  [PROXIES, "::ffff:10.9.0.1", "1.2.3.4", "1.2.3.4"],
  [PROXIES, "2001:db8:9::1", "2001:DB8::0001", "2001:db8::1"],
  // Entries forged by the client come before the address that the proxy saw.
  [PROXIES, "10.9.0.1", "6.6.6.6, 1.2.3.4", "1.2.3.4"],
  [PROXIES, "10.9.0.1", "6.6.6.6, 1.2.3.4, 192.0.2.7, 10.9.3.3", "1.2.3.4"],
  [PROXIES, "10.9.0.1", "10.9.0.5, 10.9.0.6", "10.9.0.5"],
  // An invalid entry ends the walk at the previous address.
  [PROXIES, "10.9.0.1", "1.2.3.4, unknown, 10.9.0.2", "10.9.0.2"],
  [PROXIES, "10.9.0.1", "evil\u0000", "10.9.0.1"],
  [PROXIES, "10.9.0.1", "1.2.3.4:5678", "1.2.3.4"],
  [PROXIES, "10.9.0.1", "[2001:db8::5]:5678", "2001:db8::5"],
  [PROXIES, "10.9.0.1", "::ffff:1.2.3.4", "1.2.3.4"],
  [[], "::ffff:10.0.0.1", undefined, "10.0.0.1"],
  [PROXIES, "10.9.0.1", "[2001:db8::5]", "2001:db8::5"],
  // The last group of an IPv6 address is not a port.
  [PROXIES, "10.9.0.1", "2001:db8:1:2:3:4:5:6", "2001:db8:1:2:3:4:5:6"],
  [PROXIES, "10.9.0.1", "2001:470::5", "2001:470::5"],
  // An IPv4 client has one address however it is written, and NAT64 does not make another client pass for it.
  [PROXIES, "10.9.0.1", "::ffff:102:304", "1.2.3.4"],
  [PROXIES, "10.9.0.1", "64:ff9b::1.2.3.4", "64:ff9b::102:304"],
  [[], "fe80::1%eth0", undefined, "fe80::1"],
])("proxies %j, socket %s, X-Forwarded-For %j give client %s", (trusted, socket, header, client) => {
  expect(resolveClient(trusted, socket, header)).toBe(client);
});

test("a local client is recorded as 127.0.0.1, whichever of the server's addresses it connects from", async (context) => {
  requireFound(context, loopbackNetwork);
  const { createToken, server, discovery } = await openServer(
    {},
    { listen: ["127.0.0.1", "127.0.0.2"].map((host) => ({ scheme: "http", host, port: 0 })) },
  );
  const token = await createToken("?size=3");
  const [first = "", second = ""] = server.addresses;
  /** Registers at an address of the server, from an address of this machine. */
  const register = async (url: string, localAddress: string, id: string, value: string): Promise<void> => {
    const request = httpRequest(`${url}${token}/${id}`, {
      method: "PUT",
      localAddress,
      headers: { "Content-Type": "application/x-www-form-urlencoded" },
    });
    request.end(new URLSearchParams({ value }).toString());
    const [response] = (await once(request, "response")) as [IncomingMessage];
    expect(response.resume().statusCode).toBe(201);
  };
  await register(first, "127.0.0.1", "a1", "a=http://127.0.0.1:1");
  await register(second, "127.0.0.2", "a2", "b=http://127.0.0.1:2");
  await register(second, "127.0.0.1", "a3", "c=http://127.0.0.1:3");
  await register(first, "127.0.0.3", "a4", "d=http://127.0.0.1:4");
  const found = await discovery.tokens.find(token.slice(1) as Token);
  const members = found.type === "live" ? requireOpen(found.cluster).members : [];
  expect(members.map(({ from }) => from)).toEqual(["127.0.0.1", "127.0.0.1", "127.0.0.1", "127.0.0.3"]);
});

test("X-Forwarded-For is honoured from a trusted proxy on the same machine", () => {
  const own = fakeConnection("10.9.0.1", { "x-forwarded-for": "1.2.3.4" }, "10.9.0.1");
  const resolveOwnClient = (trusted: readonly string[]): string =>
    new ClientAddresses(trusted).getAddress({ env: own });
  expect(resolveOwnClient(PROXIES)).toBe("1.2.3.4");
  expect(resolveOwnClient([])).toBe("127.0.0.1");
});

test("an overlong X-Forwarded-For chain is not followed to its start", () => {
  const chain = ["1.2.3.4", ...Array.from({ length: 40 }, () => "10.9.0.2")].join(", ");
  expect(resolveClient(PROXIES, "10.9.0.1", chain)).toBe("10.9.0.2");
});

test.for([
  ["127.0.0.1", { accept: "*/*", "x-via": "", viable: "" }, true],
  ["::1", {}, true],
  ["10.0.0.1", {}, false],
  ["127.0.0.9", {}, false],
  ["127.0.0.1", { accept: "*/*", "x-forwarded-for": "127.0.0.1" }, false],
  ["127.0.0.1", { forwarded: "" }, false],
  ["127.0.0.1", { "x-real-ip": "" }, false],
  ["127.0.0.1", { via: "" }, false],
] as const)(
  "with a proxy at 127.0.0.9, a request from %s with the headers %j is local: %s",
  ([socket, headers, isLocal]) => {
    const request = { req: { url: "" }, env: fakeConnection(socket, headers) };
    expect(new ClientAddresses(["127.0.0.9"]).isLocal(request)).toBe(isLocal);
  },
);

test("a request without a socket has no address, and is not local", () => {
  const clients = new ClientAddresses(PROXIES);
  const request = { req: { url: "" }, env: undefined };
  expect([clients.getAddress(request), clients.isLocal(request)]).toEqual(["", false]);
});

test("a socket that has closed and lost its addresses is not taken for the service's own machine", () => {
  const incoming = { socket: {}, headers: {} } as IncomingMessage;
  const clients = new ClientAddresses([]);
  expect([
    clients.getAddress({ env: { incoming } }),
    clients.isLocal({ req: { url: "" }, env: { incoming } }),
  ]).toEqual(["", false]);
});

test.for([
  [PROXIES, "10.9.0.1", "1.2.3.4", "1.2.3.4"],
  [PROXIES, "198.51.100.77", "198.51.100.77", undefined],
  [[], "198.51.100.77", "198.51.100.77", undefined],
  [[], "127.0.0.1", "127.0.0.1", undefined],
] as const)(
  "with the proxies %j, a call from %s has the client %s, and is forwarded for %s",
  ([trusted, socket, client, forwarded]) => {
    const clients = new ClientAddresses(trusted);
    const chain = ["6.6.6.6", "1.2.3.4"];
    const call = {
      remoteAddress: `${socket}:1234`,
      metadataAll: (name: string) => (name === "x-forwarded-for" ? chain : []),
    };
    const { incoming } = fakeConnection(socket, { "x-forwarded-for": chain.join() });
    expect([
      clients.getCallAddress(call),
      clients.getForwardedCallAddress(call),
      clients.getForwardedAddress(incoming),
    ]).toEqual([client, forwarded, forwarded]);
  },
);

test("a call from an IPv6 address of this machine is recorded as 127.0.0.1", (context) => {
  requireFound(context, ipv6Loopback);
  expect(new ClientAddresses([]).getCallAddress({ remoteAddress: "[::1]:1234", metadataAll: () => [] })).toBe(
    "127.0.0.1",
  );
});
