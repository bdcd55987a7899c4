/**
 * Runs random token operations over v2 and v3, several to a batch, against the store under test. Ids, names and URLs come
 * from small pools, so they collide often. No request may fail unexpectedly, and memory must agree with the store.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import type { Logger } from "pino";
import { Access } from "#discovery/access/access.ts";
import { ClientAddresses } from "#discovery/access/client-address.ts";
import { OpenPolls, RateLimit, RequestSlots } from "#discovery/access/client-limits.ts";
import { PublicUrls } from "#discovery/access/public-url.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { formatZoneFile } from "#discovery/dns/zone-file.ts";
import { createApp } from "#discovery/http/app.ts";
import type { App } from "#discovery/http/context.ts";
import type { SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import { isComplete, listRegisteredVoters, type Token } from "#discovery/rules/cluster.ts";
import { getWantedSize } from "#discovery/rules/current-members.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { v3NameToToken } from "#discovery/rules/v3-name.ts";
import { EventLog } from "#discovery/service/event-log.ts";
import { ServiceMetrics } from "#discovery/service/metrics.ts";
import { createDiscovery, type Discovery } from "#discovery/service/service.ts";
import { RegistryKv } from "#discovery/v3/kv.ts";
import {
  PutRequestSchema,
  type RangeRequest_SortTarget,
  RangeRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { must } from "#lib/assert.ts";
import { FairSlots, Slot } from "#lib/limits/fair-slots.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { createLogger } from "#lib/log/logger.ts";
import { Random } from "#test/sim/random.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import { BASE_URL, HOUR_MS, listMembers, NOW } from "#test/unit/discovery/support/make.ts";

const TOKENS = 60;
const BATCHES_PER_TOKEN = 5;
const BATCH_OPERATIONS = 5;
const CUSTOM_NAME = "custom";
const PEER_URLS = [
  "http://10.0.0.1:2380",
  "https://[fd00::2]:2380",
  "http://c.test:2380",
  "http://localhost:2380",
];
const ODD_TEXT = ["", "=", ",", "%", "\0", "é", "😀", "<'", "[", ":", "x".repeat(300), ",m0=http://d.test:1"];

interface Service {
  readonly discovery: Discovery;
  readonly app: App;
  readonly kv: RegistryKv;
}

export async function fuzzTokens(seed: number): Promise<number> {
  const random = new Random(seed);
  const folder = mkdtempSync(join(tmpdir(), "quorate-fuzz-"));
  const problems: string[] = [];
  const logger = createLogger("warn", (line) => problems.push(line));
  let time = NOW;
  let minted = 0;
  const mintToken = (): Token => String(minted++).padStart(32, "0") as Token;
  let file: SqliteRegistry | undefined;
  const registry = await openTestRegistry(folder, { sqlite: (store) => (file = store) }, logger);
  // A second front end knows only what etcd has stored.
  const secondRegistry = file ?? (await openTestRegistry(folder));
  const discovery = await createDiscovery({
    registry,
    logger,
    now: () => time,
    monotonicNow: () => time,
    mintToken,
    tokenTtlMs: HOUR_MS,
    gcIntervalMs: 0,
  });
  try {
    const service = createService(discovery, logger);
    for (let n = 0; n < TOKENS; n++) {
      const name = random.chance(300) ? CUSTOM_NAME : await createToken(service, random);
      const created = await discovery.tokens.find(v3NameToToken(name));
      const isEditable = created.type === "live" && created.cluster.kind === "dns";
      for (let batch = 0; batch < BATCHES_PER_TOKEN; batch++) {
        await Promise.all(
          Array.from({ length: BATCH_OPERATIONS }, () => operate(service, random, name, isEditable)),
        );
        assert.deepEqual(problems, []);
        if (random.chance(30)) time += HOUR_MS;
        await registry.settled();
        const found = await discovery.tokens.find(v3NameToToken(name));
        if (found.type !== "live") continue;
        const { cluster } = found;
        if (file !== undefined) {
          // A scan bypasses the cache.
          const { states } = await file.scan(String(cluster.createdIndex - 1));
          assert.deepEqual(JSON.parse(JSON.stringify(states[0])), JSON.parse(JSON.stringify(cluster)));
        } else
          assert.equal(
            JSON.stringify((await secondRegistry.read(cluster.token, "current")).state),
            JSON.stringify(cluster),
          );
        assert.equal(isComplete(cluster), cluster.members.length >= getWantedSize(cluster));
        const voters = cluster.kind === "dns" ? cluster.members : listRegisteredVoters(cluster);
        const names = voters.map((member) => member.name);
        assert.deepEqual([...new Set(names)], names);
      }
    }
  } finally {
    await discovery.close();
    if (secondRegistry !== file) await secondRegistry.close();
    rmSync(folder, { recursive: true });
  }
  return TOKENS * BATCHES_PER_TOKEN * BATCH_OPERATIONS;
}

function createService(discovery: Discovery, logger: Logger): Service {
  const clients = new ClientAddresses([]);
  const services = {
    access: new Access({}, logger, new EventLog(logger)),
    discovery,
    logger,
    clients,
    metrics: new ServiceMetrics(discovery),
    formatZoneFile,
    urls: new PublicUrls(undefined, clients, BASE_URL),
    rateLimit: new RateLimit(0),
    slots: new RequestSlots({ small: 2, medium: 2, large: 2 }),
    polls: new OpenPolls(0, () => {}),
    options: { ...must(readServeOptions([], {}), () => "asked for help"), waitTimeoutMs: 1 },
  };
  return { discovery, app: createApp(services), kv: new RegistryKv(services) };
}

/** Creates an open token or a DNS token. */
async function createToken({ discovery }: Service, random: Random): Promise<string> {
  const size = random.between(1, 3);
  const members = random.chance(200) ? listMembers(1, 2, 3).slice(0, size) : [];
  return (await discovery.create({ size, members })).token;
}

function drawMemberValue(random: Random, peerUrl: string): string {
  const value = `m${random.chance(800) ? PEER_URLS.indexOf(peerUrl) : 0}=${peerUrl}`;
  const at = random.between(0, value.length);
  return random.chance(100) ? value.slice(0, at) + random.pick(ODD_TEXT) + value.slice(at) : value;
}

/** Runs one random operation on the token with this v3 name. */
async function operate(
  { app, kv }: Service,
  random: Random,
  name: string,
  isEditable: boolean,
): Promise<void> {
  const key = `/_etcd/registry/${name}`;
  const url = name === CUSTOM_NAME ? `${BASE_URL}/v2/keys${key}` : `${BASE_URL}/${name}`;
  const peerUrl = random.pick(PEER_URLS);
  const id = random.pick([
    "abc",
    computeDiscoveryMemberId([peerUrl], url),
    computeDiscoveryMemberId([peerUrl], name),
    computeDiscoveryMemberId([random.pick(PEER_URLS)], name),
  ]);
  const value = drawMemberValue(random, peerUrl);
  const size = String(random.below(4));
  // A canceled call makes the service record that its response was lost.
  const isCanceled = random.chance(200);
  const call = {
    remoteAddress: `192.0.2.${random.below(2)}:1`,
    lane: ownLane,
    isCanceled,
    onCancel(listener: (reason: RpcError) => void): void {
      if (isCanceled) listener(RPC_ERRORS.canceled);
    },
    metadata: (_key: string): string | undefined => undefined,
    metadataAll: (_key: string): readonly string[] => [],
  } as ServerCall;
  const incoming = { socket: { remoteAddress: `192.0.2.${random.below(2)}` }, headers: {} };
  const http = async (path: string, init?: RequestInit): Promise<void> => {
    // A member without an address would look as if it had not registered.
    const response = await app.request(url + path, init, { incoming });
    assert.ok(response.status < 500, await response.text());
  };
  const putV2 = (path: string, text: string) =>
    http(path, { method: "PUT", body: new URLSearchParams({ value: text }) });
  const putV3 = (path: string, text: string) =>
    kv.put(
      create(PutRequestSchema, { key: Buffer.from(key + path), value: Buffer.from(text), prevKv: true }),
      call,
      new Slot(new FairSlots(1), "", call),
    );
  const registrations = [() => putV2(`/${id}`, value), () => putV3(`/members/${id}`, value)];
  const edits = [
    () =>
      http(`/members/m${random.below(4)}`, { method: "PUT", body: new URLSearchParams({ url: peerUrl }) }),
    () => http(`/members/m${random.below(4)}`, { method: "DELETE" }),
    () => {
      const drawMember = (): [string, string] => ["member", drawMemberValue(random, random.pick(PEER_URLS))];
      const fields = Array.from({ length: random.below(4) }, drawMember);
      fields.push(["client-scheme", random.pick(["", "http", "https", random.pick(ODD_TEXT)])]);
      return http("/members", { method: "PUT", body: new URLSearchParams(fields) });
    },
  ];
  const others = [
    () => putV2("/_config/size", size),
    () => putV3("/_config/size", size),
    () => http(random.chance(200) ? "" : `/${id}`, { method: "DELETE" }),
    () => http(random.pick(["?sorted=true", "?status", `/${id}`])),
    async () => {
      const read = await app.request(`${url}/${id}`);
      const { node } = (await read.json()) as { node?: { createdIndex: number } };
      // The timer of a long poll does not keep the process alive, and there is no socket that would.
      const keepAlive = setInterval(() => {}, 1000);
      await http(`/${id}?wait=true&waitIndex=${node?.createdIndex ?? 1}`);
      clearInterval(keepAlive);
    },
    () =>
      http(
        `?zone=${encodeURIComponent(`etcd${random.chance(300) ? random.pick(ODD_TEXT) : ""}.example.com`)}`,
      ),
    () => http("", { headers: { Accept: "text/html" } }),
    () =>
      kv.range(
        create(RangeRequestSchema, {
          key: Buffer.from(`${key}/`),
          rangeEnd: Buffer.from(`${key}0`),
          sortTarget: random.below(6) as RangeRequest_SortTarget,
          limit: BigInt(random.below(3)),
        }),
        call,
        new Slot(new FairSlots(1), "", call),
      ),
  ];
  const changes = random.chance(isEditable ? 800 : 50) ? edits : registrations;
  try {
    await random.pick<() => Promise<unknown>>(random.chance(650) ? changes : others)();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
  }
}
