import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { afterEach, expect, test } from "vitest";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { freePort } from "#test/support/ports.ts";
import type { SrvOptions } from "#tools/proxy/gateway-flags.ts";
import { srvEndpoints } from "#tools/proxy/srv-endpoints.ts";

const OPTIONS: SrvOptions = { domain: "example.com", suffix: "", isInsecure: true, trustedCaFile: "" };
const record = (
  name: string,
  port: number,
): { name: string; port: number; priority: number; weight: number } => ({
  name,
  port,
  priority: 1,
  weight: 2,
});

const closers: (() => unknown)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

test("without a domain nobody is asked", async () => {
  const lookup = (): never => {
    throw new Error("asked");
  };
  expect(await srvEndpoints({ ...OPTIONS, domain: "" }, silentLogger, lookup)).toEqual([]);
});

test("endpoints with and without TLS are found under names of their own", async () => {
  const asked: string[] = [];
  const lookup = (name: string): Promise<ReturnType<typeof record>[]> => {
    asked.push(name);
    return Promise.resolve([
      name.includes("-ssl") ? record("a.example.com.", 1) : record("b.example.com", 2),
    ]);
  };
  const found = await srvEndpoints({ ...OPTIONS, suffix: "x" }, silentLogger, lookup);
  expect(asked).toEqual(["_etcd-client-ssl-x._tcp.example.com", "_etcd-client-x._tcp.example.com"]);
  expect(found).toEqual([
    { host: "a.example.com", port: 1, priority: 1, weight: 2, url: "https://a.example.com:1" },
    { host: "b.example.com", port: 2, priority: 1, weight: 2, url: "http://b.example.com:2" },
  ]);
});

test("a domain without any is refused", async () => {
  const lookup = (): Promise<never> => Promise.reject(Object.assign(new Error("no"), { code: "ENOTFOUND" }));
  await expect(srvEndpoints(OPTIONS, silentLogger, lookup)).rejects.toThrow(
    "dns lookup errors: lookup _etcd-client-ssl._tcp.example.com: no such host and lookup " +
      "_etcd-client._tcp.example.com: no such host",
  );
});

test("unless told otherwise, only endpoints with TLS that can be reached count", async () => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  closers.push(() => server.close());
  const { port } = server.address() as AddressInfo;
  const gonePort = await freePort();
  const lines: string[] = [];
  const found = await srvEndpoints(
    { ...OPTIONS, isInsecure: false },
    createLogger("warn", (line) => lines.push(line)),
    (name) =>
      Promise.resolve(
        name.includes("-ssl")
          ? [record("127.0.0.1", port), record("127.0.0.1", gonePort)]
          : [record("127.0.0.1", 2)],
      ),
  );
  expect(found.map(({ url }) => url)).toEqual([`https://127.0.0.1:${port}`]);
  expect(lines).toHaveLength(1);
  expect(lines[0]).toContain(`\\"https://127.0.0.1:${gonePort}\\" failed to dial (dial: `);
  expect(lines[0]).toContain('\\"http://127.0.0.1:2\\" is insecure');
});
