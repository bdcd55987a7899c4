import { expect, test } from "vitest";
import { getFreePort } from "#test/support/ports.ts";
import { openServer } from "./socket.ts";

test.each([{ hosts: ["0.0.0.0"] }, { hosts: ["0.0.0.0", "::1"] }])(
  "a service on $hosts answers over IPv4 and IPv6",
  async ({ hosts }) => {
    const port = await getFreePort();
    const { url } = await openServer({}, { listen: hosts.map((host) => ({ scheme: "http", host, port })) });
    expect(url).toBe(`http://0.0.0.0:${port}`);
    for (const host of ["127.0.0.1", "[::1]"])
      expect((await fetch(`http://${host}:${port}/health`)).status).toBe(200);
  },
);
