/** Queries the registry over a real message port. */

import { MessageChannel, type MessagePort } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import {
  type RegistryCall,
  type RegistryResult,
  RemoteRegistry,
  serveRegistryCall,
} from "#discovery/dns/registry-port.ts";
import { EnvironmentError, InvariantError } from "#lib/errors.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";
import { getTokenLabel } from "../support/token-label.ts";

interface Link {
  readonly registry: FakeDiscovery;
  readonly remote: RemoteRegistry;
  readonly far: MessagePort;
  readonly errors: unknown[];
  readonly index: Uint32Array;
}

function link(): Link {
  const { port1, port2 } = new MessageChannel();
  const registry = new FakeDiscovery();
  const errors: unknown[] = [];
  const index = new Uint32Array(1);
  const remote = new RemoteRegistry(port1, index);
  port1.on("message", (result: RegistryResult) => remote.handleResult(result));
  port2.on("message", (call: RegistryCall) => {
    void serveRegistryCall(port2, call, registry, (error) => errors.push(error));
  });
  onTestFinished(() => port1.close());
  return { registry, remote, far: port2, errors, index };
}

test("lookups over the port return the registry's results unchanged", async () => {
  const { registry, remote } = link();
  const cluster = registry.createExample("a".repeat(32), 3, "blue.example.com");
  expect(await remote.findByLabel(getTokenLabel("a".repeat(32)))).toEqual(cluster);
  expect(await remote.findByDomain("blue.example.com")).toEqual(cluster);
  expect(await remote.findByLabel(getTokenLabel("b".repeat(32)))).toBeUndefined();
  expect(await remote.hasDomainBelow("example.com")).toBe(true);
  expect(await remote.hasDomainBelow("blue.example.com")).toBe(false);
});

test("concurrent lookups over the port each get their own result", async () => {
  const { registry, remote } = link();
  const tokens = Array.from({ length: 500 }, (_value, i) => i.toString(16).padStart(32, "0"));
  for (const token of tokens) registry.create(token, { size: 1 });
  const found = await Promise.all(tokens.map((token) => remote.findByLabel(getTokenLabel(token))));
  expect(found.map((cluster) => cluster?.token)).toEqual(tokens);
});

test("a registry failure is reported on both sides of the port", async () => {
  const { registry, remote, errors } = link();
  registry.failure = new EnvironmentError("disk_error", "disk on fire");
  await expect(remote.findByLabel("a")).rejects.toThrow(EnvironmentError);
  expect(errors).toEqual([registry.failure]);
});

test("the remote registry reads its index from shared memory", () => {
  const { remote, index } = link();
  index[0] = 0xffff_ffff;
  expect(remote.index).toBe(0xffff_ffff);
});

test("a result with an unknown call id is ignored", async () => {
  const { remote, far, registry } = link();
  far.postMessage({ type: "failure", id: 12_345 } satisfies RegistryResult, []);
  registry.create("c".repeat(32), { size: 1 });
  expect(await remote.findByLabel(getTokenLabel("c".repeat(32)))).toMatchObject({ size: 1 });
});

test("the remote registry cannot list all clusters for a zone transfer", () => {
  expect(() => link().remote.all()).toThrow(InvariantError);
});
