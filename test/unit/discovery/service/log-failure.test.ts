/** A bug fails one request and is logged with its stack. An exception that escapes would fail the test run. */
import { expect, onTestFinished, test, vi } from "vitest";
import { DnsServer } from "#discovery/dns/server.ts";
import { InvariantError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { encodeQuery, readRcode, TcpClient, UdpClient } from "../dns/support/ask.ts";
import { openServer } from "../http/socket.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";
import { TOKEN } from "../support/make.ts";
import { utf8, V3TestClient } from "../v3/client.ts";

const BUG = new InvariantError("planted");
const STACK = /Error: planted.{1,10} at /;

test("a failed assertion fails only its own HTTP or gRPC request", async () => {
  const { app, url, discovery, createToken, logged } = await openServer();
  const path = await createToken();
  const client = new V3TestClient(url);
  const key = utf8(`/_etcd/registry${path}/_config/size`);
  const find = vi.spyOn(discovery.tokens, "find").mockRejectedValue(BUG);
  expect((await app.request(path)).status).toBe(503);
  expect(logged.join("")).toMatch(STACK);
  expect(await client.catchStatus(client.range({ key }))).toBe("13 internal error");
  const watch = client.watch();
  watch.send({ case: "createRequest", value: { key } });
  expect(await watch.ended).toBe("13 internal error");
  expect(logged.join("")).not.toContain(path);
  find.mockRestore();
  expect((await client.range({ key })).count).toBe(1n);
});

test("a failed assertion is SERVFAIL for one DNS query", async () => {
  const discovery = new FakeDiscovery();
  const logged: string[] = [];
  const dns = await DnsServer.start({
    listen: [{ host: "127.0.0.1", port: 0 }],
    zones: ["z"],
    allowedDomains: [],
    clientPort: 2379,
    rateLimit: 0,
    secondaries: [],
    allowTransfer: ["127.0.0.1"],
    nameServers: [],
    nameServerAddresses: [],
    tokens: discovery,
    logger: createLogger("error", (line) => logged.push(line)),
  });
  onTestFinished(() => dns.close());
  const address = { host: "127.0.0.1", port: dns.addresses[0]?.port ?? 0 };
  const udp = new UdpClient(address);
  const tcp = await TcpClient.open(address);
  onTestFinished(() => {
    udp.close();
    tcp.close();
  });
  // Reading the serial fails synchronously, and reading a cluster fails asynchronously.
  const index = vi.spyOn(discovery, "index", "get").mockImplementation(() => {
    throw BUG;
  });
  discovery.failure = BUG;
  const replies = [
    await tcp.ask(encodeQuery("z", "SOA")),
    await udp.ask(encodeQuery(`${TOKEN}.z`, "TXT")),
    await tcp.ask(encodeQuery("z", "IXFR")),
  ];
  expect(replies.map((reply) => reply && readRcode(reply))).toEqual([2, 2, 2]);
  expect(logged.join("")).toMatch(STACK);
  index.mockRestore();
  expect(readRcode(await udp.ask(encodeQuery("z", "SOA")))).toBe(0);
});
