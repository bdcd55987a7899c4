/** The pages of tokens whose clusters have been seen. The observations are put into the registry, so no member is asked. */
import { join } from "node:path";
import { mock } from "node:test";
import { Follower } from "#discovery/follow/follower.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import type { Followed } from "#discovery/rules/follow/known-members.ts";
import type { Observation } from "#discovery/rules/follow/observation.ts";
import { startService } from "./service.ts";
import type { Visitor } from "./tour.ts";

const PEERS = [0, 1, 2].map((at) => `http://10.0.1.1${at}:2380`);
const CLIENTS = PEERS.map((url) => url.replace("2380", "4001"));
const HOUR_MS = 3_600_000;

function listScenes(now: number): Readonly<Record<string, Partial<Observation>>> {
  return {
    healthy: {},
    degraded: { down: PEERS.slice(2), failing: CLIENTS.slice(2) },
    alarm: {
      failing: CLIENTS.slice(2),
      reached: [...PEERS, ...CLIENTS.slice(0, 2)],
      alarms: [{ member: "a1", type: "NOSPACE" }],
    },
    offered: { state: "silent", foreign: PEERS, offeredId: "7e27652122e8b2ae", seenAt: now - HOUR_MS },
    "dns-stranger": { foreign: PEERS.slice(2) },
    minority: { state: "silent", down: PEERS.slice(1), failing: CLIENTS, seenAt: now - HOUR_MS / 6 },
    destroyed: { state: "silent", down: PEERS, reached: PEERS, seenAt: now - 50 * HOUR_MS },
    superseded: { state: "superseded", seenAt: now - 5 * HOUR_MS },
    locked: { state: "locked", seenAt: now - 9 * HOUR_MS },
  };
}

/** @param keyFile A file with the admin key `key`. */
export async function tourFleet({ open, take }: Visitor, keyFile: string, key: string): Promise<void> {
  // An observation only counts while the service may look. It believes that it may, but --follow keeps it from the members.
  const permit = mock.method(Follower.prototype, "mayLookAt", () => true);
  let service = await startService([`--admin-key=${keyFile}`, "--follow=127.0.0.1/32"]);
  try {
    const tokens = new Map<Token, readonly [name: string, scene: Partial<Observation>]>();
    for (const [name, scene] of Object.entries(listScenes(Date.now()))) {
      const isListed = name.startsWith("dns");
      const query = isListed ? PEERS.map((url, at) => `member=infra${at}=${url}`).join("&") : "size=3";
      const url = await service.createToken(`label=${name}&${query}`);
      if (!isListed) for (const at of PEERS.keys()) await service.register(url, `infra${at}`, at);
      tokens.set(new URL(url).pathname.slice(1) as Token, [name, scene]);
    }
    service = await service.restart(async (dataDir) => {
      const registry = await openSqliteRegistry(join(dataDir, "registry.db"));
      for (const [token, [, scene]] of tokens)
        await registry.update(token, (state) => ({
          result: undefined,
          states: [{ ...(state as Followed), observation: { ...createObservation(), ...scene } }],
        }));
      await registry.close();
    });

    const page = await open(`${service.url}/admin/list`);
    await page.getByLabel("Admin key").fill(key);
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.getByText("Last contact").waitFor({ state: "attached" });
    await page.waitForLoadState();
    await take("console-fleet");
    await page.getByRole("link", { name: "degraded", exact: true }).click();
    await page.getByText("This cluster needs attention").waitFor();
    await page.waitForLoadState();
    await take("console-fleet-token");
    for (const [token, [name]] of tokens) {
      await page.goto(`${service.url}/${token}`);
      await take(`service-seen-${name}`);
    }
  } finally {
    permit.mock.restore();
    await service.close();
  }
}

function createObservation(): Observation {
  const members = PEERS.map((url, at) => ({
    id: `a${at}`,
    name: `infra${at}`,
    peerUrls: [url],
    clientUrls: CLIENTS.slice(at, at + 1),
    endpoints: CLIENTS.slice(at, at + 1),
    dbBytes: 2_100_000_000 + at * 20_000_000,
    isLearner: false,
    version: "3.5.21",
  }));
  const lists = { reached: [...PEERS, ...CLIENTS], down: [], foreign: [], absent: [] };
  return { state: "seen", members, ...lists, leaderId: "a0", seenAt: Date.now() };
}
