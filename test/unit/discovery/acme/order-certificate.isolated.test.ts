/** Orders that are cut short, and CAs that are slow or ask for a renewal. A sleep moves the clock instead of waiting. */
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { ManagedCertificate } from "#discovery/acme/managed-certificate.ts";
import { createLogger } from "#lib/log/logger.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { CA, type CaResponse, DAY_MS, FakeCa, HOST, HOUR_MS, respond } from "./fake-ca.ts";

vi.mock("node:timers/promises", async (original) => ({
  ...(await original<object>()),
  setTimeout: vi.fn<typeof sleep>(),
}));

/** Replaces the CA's response to a request, which `pass` would get. `stop` stops the service. */
type Fault = (pass: () => Promise<CaResponse>, stop: () => void) => Promise<CaResponse>;

function prepare() {
  vi.useFakeTimers({ toFake: ["Date"], now: Date.parse("2030-01-01") });
  onTestFinished(() => void vi.useRealTimers());
  const ca = new FakeCa();
  const folder = createTemporaryFolder();
  const requests: { kind: string; atMs: number }[] = [];
  /** By the first segment of the path. */
  const faults = new Map<string, Fault>();
  const lines: string[] = [];

  /** Starts the service, and stops it after this time. */
  async function run(ms: number): Promise<ManagedCertificate> {
    const endMs = Date.now() + ms;
    const logger = createLogger("info", (line) => lines.push(line));
    const managed = new ManagedCertificate(
      { host: HOST, contact: undefined, directory: `${CA}/dir` },
      folder,
      logger,
    );
    const closed = Promise.withResolvers<void>();
    const stop = (): void => closed.resolve(managed.close());
    vi.mocked(sleep).mockImplementation(async (pauseMs = 0, _value, { signal } = {}) => {
      vi.setSystemTime(Math.min(Date.now() + Math.ceil(pauseMs), endMs));
      if (Date.now() >= endMs) queueMicrotask(stop);
      if (Date.now() >= endMs && signal?.aborted === false) await once(signal, "abort");
      signal?.throwIfAborted();
    });
    vi.spyOn(HttpClient.prototype, "request").mockImplementation(async ({ pathname }, { body, signal }) => {
      signal?.throwIfAborted();
      const [, kind = ""] = pathname.split("/");
      requests.push({ kind, atMs: Date.now() });
      const pass = () => ca.answer(pathname, body as string | undefined);
      const response = await (faults.get(kind)?.(pass, stop) ?? pass());
      signal?.throwIfAborted();
      return response as never;
    });
    managed.start();
    await closed.promise;
    return managed;
  }

  const failOnce = (kind: string, fault: Fault): void =>
    void faults.set(kind, (...args) => {
      faults.delete(kind);
      return fault(...args);
    });
  const listTimes = (wanted: string) =>
    requests.filter(({ kind }) => kind === wanted).map(({ atMs }) => atMs);
  const orderFile = join(folder, "acme/ca.test-dir", `${HOST}.order.json`);
  return { ca, run, faults, failOnce, listTimes, lines, orderFile };
}

const busy: Fault = () => Promise.resolve(respond(503, { detail: "busy" }));
const loseResponse: Fault = (pass) => pass().then(() => Promise.reject(new Error("connection reset")));
const stopService: Fault = (pass, stop) => pass().finally(stop);
const CUTS = { "status 503": busy, "a lost response": loseResponse, "a stop": stopService };
const STEPS = ["authorization", "challenge", "order", "finalize", "certificate"];

test.for(STEPS.flatMap((step) => Object.entries(CUTS).map(([cut, fault]) => ({ step, cut, fault }))))(
  "after $cut at the step $step, the same order brings the certificate",
  async ({ step, fault }) => {
    const { ca, run, failOnce, orderFile } = prepare();
    failOnce(step, fault);
    expect((await run(30_000)).isIssued).toBe(false);
    expect((await run(HOUR_MS)).isIssued).toBe(true);
    expect([ca.orders.length, ca.issued, existsSync(orderFile)]).toEqual([1, 1, false]);
  },
);

test("a restarted service answers its order's challenge at once, because the CA may still be validating", async () => {
  const { run, failOnce } = prepare();
  failOnce("challenge", stopService);
  const { challenges } = await run(30_000);
  expect(challenges.size).toBe(1);
  expect((await run(1000)).challenges).toEqual(challenges);
  expect((await run(HOUR_MS)).challenges.size).toBe(0);
});

test("a slow CA is asked again at the time of its Retry-After, also after a restart and with a wrong clock", async () => {
  const { ca, run, listTimes } = prepare();
  Object.assign(ca, { issuanceMs: 5 * HOUR_MS, aheadMs: -DAY_MS });
  await run(HOUR_MS);
  expect((await run(5 * HOUR_MS)).isIssued).toBe(true);
  const [finalizedMs = 0] = listTimes("finalize");
  expect(listTimes("order").map((atMs) => atMs - finalizedMs)).toEqual([0, 5 * HOUR_MS]);
  expect(ca.issued).toBe(1);
});

test.for<[string, (site: ReturnType<typeof prepare>) => unknown]>([
  ["the CA has forgotten it", ({ ca }) => ca.orders.pop()],
  ["it has become invalid", ({ ca }) => Object.assign(ca.orders[0] ?? {}, { status: "invalid" })],
  ["its file is damaged", ({ orderFile }) => writeFileSync(orderFile, "null")],
])("an order is replaced at the next attempt if %s", async ([, change]) => {
  const site = prepare();
  site.failOnce("finalize", busy);
  await site.run(30_000);
  change(site);
  expect((await site.run(60_000)).isIssued).toBe(true);
  expect(site.listTimes("new")).toHaveLength(2);
});

test("a CA that never delivers a usable certificate is asked for fewer than five a week", async () => {
  const { ca, run, faults } = prepare();
  faults.set("certificate", () => Promise.resolve(respond(200, "<html>")));
  await run(7 * DAY_MS);
  expect(ca.issued).toBe(4);
});

test("an order's file is ignored once another certificate has arrived, as after a crash or a rollback", async () => {
  const { run, failOnce, listTimes, orderFile } = prepare();
  failOnce("certificate", busy);
  await run(30_000);
  const order = readFileSync(orderFile);
  await run(HOUR_MS);
  writeFileSync(orderFile, order);
  await run(HOUR_MS);
  expect(listTimes("certificate")).toHaveLength(2);
});

test("with a slow clock, the first certificate is used at once, and its successor when it is valid", async () => {
  const { ca, run, lines, listTimes } = prepare();
  ca.aheadMs = 2 * HOUR_MS;
  expect((await run(HOUR_MS)).isIssued).toBe(true);
  expect(listTimes("info"), "a window means nothing to a wrong clock").toEqual([]);
  expect(lines.join()).toContain("check this machine's clock");
  vi.setSystemTime(Date.now() + 61 * DAY_MS);
  expect((await run(HOUR_MS)).renewal.error).toContain("not yet valid");
  expect((await run(4 * HOUR_MS)).renewal.error).toBe("");
  expect(ca.issued).toBe(2);
});

test("a clock that makes every new certificate due orders fewer than five a week", async () => {
  const { ca, run } = prepare();
  ca.aheadMs = -70 * DAY_MS;
  await run(HOUR_MS);
  expect(ca.issued).toBe(1);
  await run(7 * DAY_MS);
  expect(ca.issued).toBe(4);
});

test("a certificate is renewed in the CA's window", async () => {
  const { ca, run, listTimes } = prepare();
  ca.renewByMs = Date.now() + 20 * HOUR_MS;
  await run(2 * DAY_MS);
  expect(ca.issued).toBe(2);
  const earlyMs = ca.renewByMs - (listTimes("new")[1] ?? 0);
  expect(Math.floor(earlyMs / HOUR_MS)).toBe(0);
  expect(listTimes("info"), "one request in six hours").toHaveLength(8);
});

test("an early renewal that is cut short goes on after a restart, although the CA no longer asks for it", async () => {
  const { ca, run, failOnce, listTimes } = prepare();
  ca.renewByMs = Date.now();
  await run(30_000);
  failOnce("finalize", stopService);
  await run(HOUR_MS);
  ca.renewByMs = Infinity;
  await run(HOUR_MS);
  expect([listTimes("certificate").length, ca.issued]).toEqual([2, 2]);
});

test.for([
  ["an error", respond(503, "", { "retry-after": "43200" })],
  [
    "an empty window",
    respond(200, { suggestedWindow: { start: new Date(0), end: new Date(0) } }, { "retry-after": "43200" }),
  ],
] as const)(
  "%s instead of renewal information is logged, honours Retry-After, and renews nothing",
  async ([, response]) => {
    const { ca, run, faults, listTimes, lines } = prepare();
    faults.set("info", () => Promise.resolve(response));
    await run(DAY_MS);
    expect(lines.join()).toContain("cannot ask the CA whether to renew");
    expect([listTimes("info").length, ca.issued]).toEqual([2, 1]);
  },
);
