/** Which of a member's client URLs a proxy uses. */
import { syncBuiltinESMExports } from "node:module";
import os, { type NetworkInterfaceInfo } from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";
import { lastingResolver } from "#lib/resolver.ts";
import { listUsableUrls } from "#node/proxy/client-urls.ts";

const ADDRESSES: Record<string, string> = { here: "192.0.2.1", there: "192.0.2.2", debian: "127.0.1.1" };

const toUrls = (hosts: string): string[] =>
  (hosts.match(/\S+/g) ?? []).map((host) => (host.includes("://") ? host : `http://${host}:1`));

test.each([
  ["there", "there localhost 127.0.0.1 [::1] 0.0.0.0 unix:///run/etcd", "there"],
  ["there", "balancer LOCALHOST", "balancer"],
  ["there", "localhost", ""],
  ["there localhost", "localhost", ""],
  ["unknown", "localhost", ""],
  ["here", "here localhost", "here"],
  ["here", "localhost", "localhost"],
  ["here", "balancer localhost", "balancer localhost"],
  ["debian", "localhost", "localhost"],
  ["localhost", "127.0.0.1 unix:///run/etcd", "127.0.0.1 unix:///run/etcd"],
])(
  "of a member with the peer hosts %j and the client hosts %j, a proxy uses %j",
  async (peers, clients, used) => {
    vi.spyOn(lastingResolver, "addresses").mockImplementation((host) =>
      host in ADDRESSES
        ? Promise.resolve([ADDRESSES[host] ?? ""])
        : Promise.reject(new Error("no such host")),
    );
    const interfaces = vi.spyOn(os, "networkInterfaces");
    interfaces.mockReturnValue({ eth0: [{ address: ADDRESSES["here"] } as NetworkInterfaceInfo] });
    syncBuiltinESMExports();
    onTestFinished(() => {
      interfaces.mockRestore();
      syncBuiltinESMExports();
    });
    const member = {
      id: 1n,
      name: "m",
      isLearner: false,
      peerUrls: toUrls(peers),
      clientUrls: toUrls(clients),
    };
    expect(await listUsableUrls(member, [])).toEqual(toUrls(used));
  },
);
