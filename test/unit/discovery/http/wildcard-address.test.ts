import { describe, expect, test } from "vitest";
import { joinHostPort } from "#lib/host-port.ts";
import { findLoopback } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { getFreePort } from "#test/support/ports.ts";
import { openServer } from "./socket.ts";

describe.each([{ hosts: ["0.0.0.0"] }, { hosts: ["0.0.0.0", "::1"] }])("a service on $hosts", ({ hosts }) => {
  test.for(["127.0.0.1", "::1"])("answers at %s", async (address, context) => {
    requireFound(context, findLoopback(address, ...hosts));
    const port = await getFreePort();
    const { url } = await openServer({}, { listen: hosts.map((host) => ({ scheme: "http", host, port })) });
    expect(url).toBe(`http://0.0.0.0:${port}`);
    expect((await fetch(`http://${joinHostPort(address, port)}/health`)).status).toBe(200);
  });
});
