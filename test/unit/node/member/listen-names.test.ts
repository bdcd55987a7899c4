import { expect, test } from "vitest";
import { parseUrls } from "#lib/flags/go-url.ts";
import { createLoggerWithSink } from "#lib/log/logger.ts";
import { resolveListenUrls } from "#node/member/listen-names.ts";

/** RFC 5737 and RFC 3849 reserve these for examples, so this machine does not have them. */
const FOREIGN = ["203.0.113.77", "2001:db8::77"];
const WILDCARDS = ["0.0.0.0", "::", "0:0:0:0:0:0:0:0", "::ffff:0.0.0.0", "::ffff:0:0"];

/** Resolves the URLs, with `addresses` as the answer for every name. Without any, the lookup fails. */
async function resolve(
  urls: string,
  addresses: readonly string[],
  warnings: string[] = [],
): Promise<string[]> {
  const notFound = Object.assign(new Error("not found"), { code: "ENOTFOUND" });
  const names = {
    addresses: () => (addresses.length > 0 ? Promise.resolve(addresses) : Promise.reject(notFound)),
  };
  const logger = createLoggerWithSink("warn", ({ msg }) => warnings.push(msg));
  const resolved = await resolveListenUrls("--listen-peer-urls", parseUrls(urls), logger, names);
  return resolved.map(({ scheme, host, port }) => `${scheme} ${host} ${port}`);
}

test("a host name stands for this machine's addresses, without foreign ones and wildcards", async () => {
  const addresses = [...FOREIGN, ...WILDCARDS, "127.0.0.1", "127.0.0.1"];
  expect(await resolve("http://db.test:1", addresses)).toEqual(["http 127.0.0.1 1"]);
});

test.each([...FOREIGN, ...WILDCARDS])("a name that only resolves to %s is rejected", async (address) => {
  await expect(resolve("http://db.test:1", [address])).rejects.toThrow(
    `cannot listen on --listen-peer-urls http://db.test:1: db.test resolves to ${address}, but this machine has no such address`,
  );
});

test("a name that does not resolve is rejected, even beside a usable URL", async () => {
  await expect(resolve("http://127.0.0.1:1,http://db.test:1", [])).rejects.toThrow(
    "lookup db.test: no such host",
  );
});

test("an address is opened once for each scheme and port, however many URLs lead to it", async () => {
  const urls = "http://a.test:1,http://b.test:1,http://127.0.0.1:1,http://a.test:2,https://a.test:2";
  expect(await resolve(urls, ["127.0.0.1"])).toEqual([
    "http 127.0.0.1 1",
    "http 127.0.0.1 2",
    "https 127.0.0.1 2",
  ]);
});

test("addresses, localhost and sockets are not looked up", async () => {
  const urls = "http://0.0.0.0:1,http://localhost:2,unix://socket:3";
  expect(await resolve(urls, [])).toEqual(["http 0.0.0.0 1", "http localhost 2", "unix socket:3 0"]);
});

test("a name that only leads to loopback causes a warning", async () => {
  const warnings: string[] = [];
  await resolve("http://db.test:1", ["127.0.0.1"], warnings);
  expect(warnings).toEqual([
    expect.stringContaining("http://db.test:1 resolves only to loopback (127.0.0.1)"),
  ]);
});
