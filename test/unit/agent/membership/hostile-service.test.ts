/**
 * Tests a machine's decisions against the real service, when an attacker, a restored registry or the service's
 * transport interferes.
 */
import { expect, onTestFinished, test } from "vitest";
import { Founding, type FoundingResult } from "#agent/membership/founding.ts";
import { reportCluster } from "#agent/token/report-cluster.ts";
import { openReportMemory } from "#agent/token/report-memory.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { computeMemberId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import { HostileServer } from "#test/support/hostile/hostile-server.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openReader } from "./open-reader.ts";

const WINDOW_MS = 300_000;
const FOUNDER = { name: "a", peerUrls: ["http://a.example:2380"] };

async function serve(): Promise<string> {
  const args = ["--listen-http=http://127.0.0.1:0", "--listen-dns=127.0.0.1:0"];
  const options = readServeOptions([...args, `--data-dir=${createTemporaryFolder()}`], {});
  const service = await startServing(
    must(options, () => "no options"),
    silentLogger,
  );
  onTestFinished(() => service.close());
  return service.httpAddresses[0] ?? "";
}

function openToken(server: string, key: TokenKey, timeoutMs = 120_000): SignedToken {
  return new SignedToken(
    { url: new URL(`${server}/${key.token}`), http: new HttpClient({}), timeoutMs },
    key,
  );
}

function create(token: SignedToken, size: number): Promise<unknown> {
  return token.post({ purpose: "descriptor", size, time: Date.now(), foundUntil: Date.now() + WINDOW_MS });
}

/**
 * Starts FOUNDER without data. No peer answers it.
 * @param date The time on the machine's clock.
 */
function startFounder(token: SignedToken, nonce: string, date: number): Promise<FoundingResult> {
  const mark = { read: () => nonce, create: () => nonce, remove() {} };
  const clock = { now: () => 0, date: () => date, sleep: () => Promise.resolve() };
  const callFounders = (others: readonly unknown[]) =>
    Promise.resolve({ reached: others.length, failures: [] });
  const io = {
    token: openReader(token),
    probe: { readMemberLists: () => Promise.resolve([]) },
    checks: { beforeRegistration: callFounders, beforeStart: callFounders },
    mark,
    clock,
    logger: silentLogger,
  };
  return new Founding(
    { ...FOUNDER, protection: { peer: "plain", client: "plain" }, joinOnly: false },
    io,
  ).begin();
}

test.for([
  ["redirect", /answered 30\d.*follows no redirect/, undefined],
  ["endlessBody", /the response is longer than/, undefined],
  ["slowBody", /no answer within/, 100],
  ["cutOff", /cannot reach/, undefined],
] as const)(
  "a response of the kind %s fails, and causes no other request",
  async ([lie, error, timeoutMs]) => {
    const hostile = await HostileServer.start("");
    onTestFinished(() => hostile.close());
    hostile.lie = () => lie;
    const token = openToken(hostile.url, new TokenKey(), timeoutMs);
    await expect(token.read()).rejects.toThrow(error);
    await expect(create(token, 3)).rejects.toThrow(error);
    expect(hostile.trapped).toBe(0);
  },
);

test("someone who only has the token's URL cannot replace a founder's registration, send the first report, resize or delete", async () => {
  const server = await serve();
  const key = new TokenKey();
  const attackerKey = new TokenKey();
  const token = openToken(server, key);
  await create(token, 2);
  const registration = {
    purpose: "registration",
    ...FOUNDER,
    time: Date.now(),
    nonce: "a".repeat(32),
  } as const;
  const before = await token.post(registration);
  const url = `${server}/${key.token}`;
  const { members } = (await (
    await fetch(`${url}?status`, { headers: { accept: "application/vnd.quorate+json" } })
  ).json()) as { members: { id: string }[] };
  const keys = `${url}/${members[0]?.id}`;
  const member = { ...FOUNDER, id: "1", clientUrls: [], isLearner: false };
  const forgeries = [
    { ...registration, time: Date.now() + 1, nonce: "b".repeat(32) },
    {
      purpose: "report",
      time: Date.now(),
      size: 1,
      clusterId: "1",
      generation: 1,
      sequence: 1,
      members: [member],
    },
    { purpose: "deletion", time: Date.now() },
  ] as const;
  const envelopes = forgeries.flatMap((message) => [
    attackerKey.sign(message),
    { ...key.sign(registration), message: JSON.stringify({ ...message, token: key.token }) },
  ]);
  const responses = await Promise.all([
    fetch(keys, { method: "DELETE" }),
    fetch(keys, { method: "PUT", body: new URLSearchParams({ value: `a=${FOUNDER.peerUrls[0]}` }) }),
    fetch(`${url}/_config/size`, { method: "PUT", body: new URLSearchParams({ value: "1" }) }),
    fetch(url, { method: "DELETE" }),
    ...envelopes.map((it) => fetch(`${url}?signed`, { method: "POST", body: JSON.stringify(it) })),
  ]);
  expect(responses.filter(({ status }) => status < 400 || status >= 500)).toEqual([]);
  expect(await token.read()).toEqual(before);
});

test("after the founding window, a restored registry lets no machine found a cluster, and the next report repairs it", async () => {
  const current = await serve();
  const restored = await serve();
  const key = new TokenKey();
  const members = [{ ...FOUNDER, id: "1", clientUrls: [], isLearner: false }];
  const reporter = {
    readCluster: () => Promise.resolve({ clusterId: "c1", members, isLeader: true }),
    memory: openReportMemory(key.token),
    date: Date.now,
  };
  await create(openToken(current, key), 1);
  await reportCluster({ ...reporter, token: openToken(current, key) });
  // This registry is as old as the token, so it waits for one founder.
  const token = openToken(restored, key);
  await create(token, 1);
  const begin = (): Promise<FoundingResult> =>
    startFounder(token, "b".repeat(32), Date.now() + WINDOW_MS + 1);
  await expect(begin()).rejects.toMatchObject({ code: "founding_ended" });
  await reportCluster({ ...reporter, token });
  expect(await begin()).toMatchObject({ type: "join", report: { clusterId: "c1", sequence: 2 } });
});

test("a founder that has lost its disk gets another member ID, even if the service shows it its old partner", async () => {
  const key = new TokenKey();
  const partner = { name: "b", peerUrls: ["http://b.example:2380"], nonce: "b".repeat(32), time: Date.now() };
  const computeIdForNonce = async (nonce: string): Promise<bigint> => {
    const token = openToken(await serve(), key);
    await create(token, 2);
    await token.post({ purpose: "registration", ...partner });
    const beginning = await startFounder(token, nonce, Date.now());
    return beginning.type === "found" ? computeMemberId(FOUNDER.peerUrls, beginning.cluster.token) : 0n;
  };
  const first = await computeIdForNonce("1".repeat(32));
  expect(await computeIdForNonce("1".repeat(32))).toBe(first);
  expect([0n, first]).not.toContain(await computeIdForNonce("2".repeat(32)));
});
