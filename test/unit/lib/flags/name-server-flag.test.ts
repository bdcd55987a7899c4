import * as fc from "fast-check";
import { expect, test } from "vitest";
import { NAME_SERVER_FLAG } from "#lib/flags/name-server-flag.ts";
import { openResolver, useNameServers } from "#lib/resolver.ts";

test.for([
  ["127.0.0.1:8053", "127.0.0.1", 8053],
  ["ns.example.com", "ns.example.com", 53],
  ["::1", "::1", 53],
  ["[::1]:8053", "::1", 8053],
] as const)("--name-server %s is host %s, port %d", ([given, host, port]) => {
  expect(NAME_SERVER_FLAG.parse(given)).toEqual([{ host, port }]);
});

test.for(["8053", ":8053", "127.0.0.1:0", "a:65536", "127.1", "[a]:53", "http://127.0.0.1:8053"])(
  "--name-server %s is rejected",
  (given) => expect(() => NAME_SERVER_FLAG.parse(given)).toThrow("expected HOST or HOST:PORT"),
);

test("Node's resolver accepts every address and port that --name-server accepts", async ({
  onTestFinished,
}) => {
  onTestFinished(() => useNameServers([]));
  const address = fc.oneof(
    fc.ipV4(),
    fc.ipV6().map((ip) => `[${ip}]`),
  );
  const port = fc.integer({ min: 1, max: 65_535 });
  await fc.assert(
    fc.property(address, port, async (host, number) => {
      useNameServers(NAME_SERVER_FLAG.parse(`${host}:${number}`));
      expect((await openResolver()).getServers()).toHaveLength(1);
    }),
  );
});
