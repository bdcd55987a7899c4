/** A website that points its name at a developer's machine cannot use the service there. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { hostname } from "node:os";
import { expect, test } from "vitest";
import { startService } from "../support/start-service.ts";

async function ask(url: string, host: string, agent = "Mozilla/5.0"): Promise<number | undefined> {
  const sent = get(`${url}/metrics`, { headers: { host, "user-agent": agent } });
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return response.resume().statusCode;
}

test("a local service only answers a browser under this machine's names, but any other client under any name", async () => {
  const { url } = await startService();
  expect(await ask(url, "website.test:8087")).toBe(403);
  for (const host of ["localhost:8087", "127.0.0.1", "[::1]:8087", "a.localhost", hostname()])
    expect([host, await ask(url, host)]).toEqual([host, 200]);
  expect(await ask(url, "website.test", "Go-http-client/1.1")).toBe(200);
});

test.for(["--public-url=http://website.test", "--trust-proxy=127.0.0.1/32"])(
  "with %s, a browser may use other names",
  async (flag) => {
    const { url } = await startService([flag]);
    expect(await ask(url, "website.test")).toBe(200);
  },
);
