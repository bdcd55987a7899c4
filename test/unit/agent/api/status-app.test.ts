import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { createStatusApp, type StatusSource } from "#agent/api/status-port.ts";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { HOUR_MS, makeMember, makeMembers, makeSurvivor, NOW } from "../rules/builders.ts";

const PATHS = ["/readyz", "/safe-to-stop", "/metrics"];
const SAFE = { isReady: true, reason: "one machine may stop" };
const HEALTHY = makeSurvivor(
  2,
  {},
  {
    activity: { type: "running" },
    member: {
      role: "follower",
      cluster: { clusterId: "c1", members: [...makeMembers(2), makeMember(3, { isLearner: true })] },
      dbBytes: 3000,
      dbInUseBytes: 2000,
      quotaBytes: 8000,
      certificate: { file: "/private/peer.pem", from: 0, until: 5000 },
    },
    alarms: [{ member: "a1", type: "NOSPACE" }],
    takesBackups: true,
    backup: { lastAt: NOW - HOUR_MS / 2, dueAt: NOW + HOUR_MS / 2, intervalMs: HOUR_MS },
    pieces: { lagMs: 4000, intervalMs: 10_000 },
  },
);

function createSource(change: Partial<MachineStatus> = {}): StatusSource {
  return { status: () => Promise.resolve({ ...HEALTHY, ...change }), checkStop: () => Promise.resolve(SAFE) };
}

async function get(source: StatusSource | undefined, path: string, method = "GET"): Promise<string> {
  const response = await createStatusApp(() => source, silentLogger).request(path, { method });
  return `${response.status} ${await response.text()}`;
}

/** Fetches `/metrics`, and returns the values by metric name, without the `quorate_agent_` prefix. */
async function scrape(source: StatusSource | undefined): Promise<Record<string, number>> {
  const lines = (await get(source, "/metrics")).matchAll(/^quorate_agent_(\S+) (\S+)$/gm);
  return Object.fromEntries([...lines].map(([, name = "", value]) => [name, Number(value)]));
}

describe("the status port", () => {
  it("reports not ready, but serves metrics, while the agent starts", async () => {
    expect(await get(undefined, "/readyz")).toBe("503 the agent is starting\n");
    expect(await get(undefined, "/safe-to-stop")).toBe("503 the agent is starting\n");
    expect(await scrape(undefined)).toMatchObject({
      'activity{activity="starting"}': 1,
      ready: 0,
      safe_to_stop: 0,
    });
  });

  it("answers with one line, whatever a member is called", async () => {
    const source = createSource({ name: "a\nb", alarms: [] });
    expect(await get(source, "/readyz")).toBe("200 a\\nb serves clients\n");
    expect(await get(source, "/safe-to-stop")).toBe("200 one machine may stop\n");
  });

  it("has none of the calls of the agent's port", async () => {
    expect(await get(createSource(), "/v1/status")).toMatch(/^404 /);
    expect(await get(createSource(), "/v1/freeze", "POST")).toMatch(/^404 /);
  });

  it.for(PATHS)("reveals no path, bucket or error at %s", async (path) => {
    const problem = "cannot copy /private/db to s3://private";
    const fail = (): Promise<never> => Promise.reject(new RefusedError("not_running", problem));
    const faults = [{ kind: "backup", problem, advice: problem }] as const;
    for (const source of [
      createSource({ faults }),
      createSource({ member: undefined, activity: { type: "failed", reason: problem } }),
      { status: fail, checkStop: fail },
    ])
      expect(await get(source, path)).not.toMatch(/private|\/data/);
  });

  it("asks the member and the other agents only once for a burst of requests", async () => {
    const calls: string[] = [];
    const source: StatusSource = {
      status: () => Promise.resolve(HEALTHY).finally(() => calls.push("member")),
      checkStop: () => Promise.resolve(SAFE).finally(() => calls.push("agents")),
    };
    const app = createStatusApp(() => source, silentLogger);
    await Promise.all(
      Array.from({ length: 60 }, (_, at) => Promise.resolve(app.request(PATHS[at % 3] ?? ""))),
    );
    expect(calls.toSorted()).toEqual(["agents", "member"]);
  });
});

describe("the agent's metrics", () => {
  it("describe the machine, its cluster and its backups", async () => {
    expect(await scrape(createSource({ faults: [{ kind: "report", problem: "" }] }))).toMatchObject({
      'activity{activity="running"}': 1,
      'member_role{role="follower"}': 1,
      ready: 1,
      safe_to_stop: 1,
      voters: 2,
      wanted_voters: 3,
      'alarm{type="NOSPACE"}': 1,
      'alarm{type="CORRUPT"}': 0,
      'fault{kind="report"}': 1,
      db_size_bytes: 3000,
      db_size_in_use_bytes: 2000,
      db_quota_bytes: 8000,
      'disk_free_bytes{of="data"}': 1e9,
      disk_low: 0,
      certificate_expiry_timestamp_seconds: 5,
      backup_last_success_timestamp_seconds: NOW / 1000 - 1800,
      backup_age_seconds: 1800,
      backup_interval_seconds: 3600,
      backup_overdue: 0,
      backup_lag_seconds: 4,
      backup_piece_interval_seconds: 10,
    });
  });

  it.for<[string, Partial<MachineStatus>]>([
    ["has grown old", { time: NOW + 2 * HOUR_MS }],
    ["has never been taken", { backup: { dueAt: NOW - 2 * HOUR_MS, intervalMs: HOUR_MS } }],
    ["has been switched off", { takesBackups: false }],
  ])("call a backup overdue that %s", async ([, change]) => {
    expect(await scrape(createSource(change))).toMatchObject({ backup_overdue: 1 });
  });

  it("tell a machine that declines backups from one that has never been given a destination", async () => {
    const unset = { takesBackups: false, backup: undefined };
    expect(await scrape(createSource(unset))).toMatchObject({ backup_configured: 0 });
    expect(await scrape(createSource({ ...unset, declinesBackups: true }))).toMatchObject({
      backup_configured: 1,
    });
  });

  it("leave out what the agent does not know, instead of calling it zero", async () => {
    const member = { role: "no-leader", cluster: HEALTHY.member?.cluster } as const;
    const names = Object.keys(await scrape(createSource({ member, alarms: undefined, backup: undefined })));
    expect(
      names.filter((name) => /^(?:voters|alarm|db_|certificate|backup_(?:age|last))/.test(name)),
    ).toEqual([]);
  });

  it("are exactly those that the reference lists", async () => {
    const reference = readFileSync(
      join(import.meta.dirname, "../../../../docs/reference/metrics.md"),
      "utf8",
    );
    const listed = [...reference.matchAll(/^\| `(quorate_agent_\w+)/gm)].map(([, name]) => name);
    const exported = [...(await get(createSource(), "/metrics")).matchAll(/^# TYPE (\S+)/gm)];
    expect(listed).toEqual(exported.map(([, name]) => name));
  });
});
