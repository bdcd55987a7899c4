/**
 * A service whose clocks the test moves. The test file must mock peer-requests.ts, and then nothing opens a connection.
 * These tests are about when the service looks, so the client ports give no evidence.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { onTestFinished, vi } from "vitest";
import { FollowPolicy } from "#discovery/access/follow-policy.ts";
import { Responder } from "#discovery/dns/responder.ts";
import { Follower } from "#discovery/follow/follower.ts";
import { PeerAsker } from "#discovery/follow/peer-asker.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { PeerUnreachableError } from "#net/client/http-client.ts";
import { type Group, Lan } from "#test/sim/follow/lan.ts";
import { buildDnsQuery } from "#test/unit/discovery/dns/zone-text.ts";
import { type HarnessOptions, openHarness } from "#test/unit/discovery/http/harness.ts";

export const HOUR_S = 3600;
export const DAY_S = 24 * HOUR_S;

/** Starts a service with one token, whose members run on these machines. With `isOff`, it only looks after `restart`. */
export async function startFollowing(
  machines = [1],
  { isOff = false, ...options }: HarnessOptions & { readonly isOff?: boolean } = {},
) {
  let follower: Follower | undefined;
  const getFollower = (): Follower => must(follower, () => "a follower");
  const current = {
    mayLookAt: () => true,
    lookNow: (token: Token) => getFollower().lookNow(token),
    askFounders: () => Promise.resolve([]),
    noteRead: (token: Token) => follower?.noteRead(token),
    explainFailure: (token: Token) => follower?.explainFailure(token),
  };
  const harness = await openHarness({ trustsClients: true, console: { follower: current }, ...options });
  const { app, discovery, registry, clock, createToken, put, services } = harness;
  const lan = new Lan();
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const startedAt = clock.now;
  vi.spyOn(performance, "now").mockImplementation(() => clock.now - startedAt);
  const loop = { idle: 0, active: 0, utilization: 0 };
  vi.spyOn(performance, "eventLoopUtilization").mockReturnValue(loop);
  vi.spyOn(ownLane, "nextTurn").mockResolvedValue();
  vi.spyOn(PeerAsker.prototype, "askClientPort").mockResolvedValue({ type: "unclear" });
  vi.mocked(getVersion).mockResolvedValue({ server: "3.6.0", cluster: "3.6.0", isNode: false });
  vi.mocked(getMembers).mockImplementation((url) => {
    const answer = lan.ask(url);
    if (typeof answer === "object") return Promise.resolve(answer);
    const reason = answer === "locked" ? "remote error: tls: certificate required" : "connection refused";
    return Promise.reject(new PeerUnreachableError(url, reason));
  });
  const work = [
    vi.spyOn(registry, "readPage"),
    vi.spyOn(discovery.tokens, "findLive"),
    vi.spyOn(discovery.following, "recordLook"),
  ];
  const settle = async (): Promise<void> => {
    do {
      await Promise.allSettled(
        work.flatMap(({ mock }) => mock.results.splice(0).map(({ value }) => value as Promise<unknown>)),
      );
      await nextTurn();
    } while (work.some(({ mock }) => mock.results.length > 0));
  };

  const policy = new FollowPolicy({ networks: ["private"], isLocalOnly: false });
  const lock = vi.spyOn(registry, "tryLockFollowing");
  const restart = async (): Promise<void> => {
    await follower?.close();
    follower = new Follower({ discovery, registry, policy, logger: services.logger });
    await lock.mock.results.at(-1)?.value;
    await settle();
  };
  if (!isOff) await restart();
  discovery.observed.start(follower);
  const responder = new Responder({
    zones: ["etcd.internal"],
    allowedDomains: [],
    nameServers: [],
    nameServerAddresses: ["192.0.2.53"],
    clientPort: undefined,
    tokens: discovery.tokens,
    onRead: current.noteRead,
  });
  onTestFinished(async () => {
    await follower?.close();
    vi.useRealTimers();
    vi.restoreAllMocks();
  });

  /** Completes a token with these founders, and returns its path. */
  const register = async ({ members }: Group): Promise<string> => {
    const path = await createToken(`?size=${members.length}`);
    for (const { id, name, peerUrls } of members)
      await put(`${path}/${formatId(id)}`, `${name}=${peerUrls[0]}`);
    return path;
  };
  const path = await register(lan.found(machines));
  const token = path.slice(1) as Token;
  /** Unlike a request, this brings no look. */
  const readStored = async () => must(await discovery.tokens.findLive(token), () => "the token");

  /** Lets time pass in steps, and returns how many requests for the members there were. Each step has one tick. */
  const countLooks = async (seconds: number, stepSeconds = 1): Promise<number> => {
    vi.mocked(getMembers).mockClear();
    for (let passed = 0; passed < seconds; passed += stepSeconds) {
      clock.now += stepSeconds * 1000;
      // The timer for housekeeping runs once a minute.
      vi.advanceTimersByTime(stepSeconds < 60 ? 100 : 60_100);
      await settle();
    }
    return vi.mocked(getMembers).mock.calls.length;
  };
  const readStatus = async () => (await (await app.request(`${path}?status`)).json()) as TokenStatus;
  const domain = responder.getDomain(await readStored());
  const queryDns = async (label: string): Promise<void> => {
    await responder.respond(buildDnsQuery({ name: `${label}.${domain}`, type: "SRV" }), "udp");
  };
  return {
    ...harness,
    lan,
    loop,
    path,
    token,
    responder,
    getFollower,
    register,
    restart,
    countLooks,
    readStored,
    readStatus,
    readState: async () => (await readStatus()).observed?.state,
    queryDns,
  };
}
