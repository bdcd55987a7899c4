import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, test, vi } from "vitest";
import { holdPorts } from "#agent/member/process/child-program.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";

const listUrls = (port: number) =>
  buildNodeConfig(`--listen-peer-urls=http://127.0.0.1:${port}`).listenPeerUrls;

test("a held peer port answers without HTTP, and is free for the member afterwards", async () => {
  const port = await getFreePort();
  expect(await holdPorts(listUrls(port), () => text(connect(port, "127.0.0.1")))).toMatch(/^quorate: /);
  await expect(once(connect(port, "127.0.0.1"), "connect")).rejects.toThrow("ECONNREFUSED");
});

test("the work is not run if a peer port cannot be held", async () => {
  const urls = listUrls(await getFreePort());
  const work = vi.fn<() => Promise<void>>();
  await holdPorts(urls, () => holdPorts(urls, work));
  expect(work).not.toHaveBeenCalled();
});
