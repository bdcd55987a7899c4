/** The certificate's checks and back-off, with a CA that the test controls. test/e2e/discovery/acme has a real one. */
import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { ManagedCertificate } from "#discovery/acme/managed-certificate.ts";
import { orderCertificate } from "#discovery/acme/order-certificate.ts";
import { computeRenewalTime, computeRetryDelay } from "#discovery/acme/renewal-times.ts";
import { createLogger } from "#lib/log/logger.ts";
import { issueCertificate } from "#net/pki/certificate.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

vi.mock("#discovery/acme/order-certificate.ts", () => ({
  orderCertificate: vi.fn<typeof orderCertificate>(),
}));
vi.mock("#discovery/acme/renewal-info.ts", () => ({ fetchRenewalTime: () => Promise.resolve(Infinity) }));

const HOST = "discovery.example.com";
const DAY_MS = 86_400_000;
const order = vi.mocked(orderCertificate);
const otherKey = generateKeyPairSync("ec", { namedCurve: "prime256v1" }).privateKey.export({
  type: "pkcs8",
  format: "pem",
});

function certificateFor(key: string, host = HOST, fromDays = -1, toDays = 89): Promise<string> {
  const at = (days: number): Date => new Date(Date.now() + days * DAY_MS);
  const request = {
    commonName: host,
    hosts: [host],
    usages: ["server"],
    key: createPrivateKey(key),
  } as const;
  return issueCertificate(request, { notBefore: at(fromDays), notAfter: at(toDays) }, "self");
}

function start(folder: string, directory = "https://ca.test/dir") {
  const lines: string[] = [];
  const logger = createLogger("info", (line) => lines.push(line));
  const managed = new ManagedCertificate({ host: HOST, contact: undefined, directory }, folder, logger);
  onTestFinished(() => managed.close());
  managed.start();
  return { managed, says: (text: string) => vi.waitFor(() => expect(lines.join()).toContain(text), 60_000) };
}

test.each<[string, (key: string) => string | Promise<string>]>([
  [`is not valid for ${HOST}`, (key) => certificateFor(key, "other.example.com")],
  ["does not match its key", () => certificateFor(otherKey)],
  ["has expired", (key) => certificateFor(key, HOST, -2, -1)],
  ["chain is broken", async (key) => (await certificateFor(key)) + (await certificateFor(otherKey))],
  ["expected a PEM certificate", () => "<html>"],
])("a certificate from the CA is rejected with: %s", async (reason, issue) => {
  order.mockImplementation(({ key }) => Promise.resolve(issue(key)));
  const folder = createTemporaryFolder();
  const { managed, says } = start(folder);
  await says(reason);
  expect(managed.isIssued).toBe(false);
  expect(globSync(join(folder, "acme/*/*.pem"))).toEqual([]);
});

test("a start after a crash during an order waits before it contacts the CA", async () => {
  const pending = Promise.withResolvers<string>();
  order.mockReset().mockReturnValue(pending.promise);
  const folder = createTemporaryFolder();
  start(folder);
  await start(folder).says("the service stopped during the attempt");
  expect(order).toHaveBeenCalledOnce();
  pending.resolve("");
});

test("an order that times out says what it was waiting for", async () => {
  const timeout = new AbortController();
  vi.spyOn(AbortSignal, "timeout").mockReturnValueOnce(timeout.signal);
  order.mockReset().mockImplementation(({ onWait }) => {
    onWait("the validation");
    timeout.abort();
    return Promise.reject(new Error("aborted"));
  });
  const { managed, says } = start(createTemporaryFolder());
  await says("did not finish in 300 s: still waiting for the validation");
  expect(managed.isIssued).toBe(false);
});

test("another CA, or a damaged file, leads to a new certificate", async () => {
  order.mockReset().mockImplementation(({ key }) => certificateFor(key));
  const folder = createTemporaryFolder();
  await start(folder, "https://staging.test/dir").says("obtained a certificate");
  await start(folder).says("obtained a certificate");
  for (const file of globSync(join(folder, "acme/*/*.{pem,json}"))) writeFileSync(file, "null");
  await start(folder).says("obtained a certificate");
  expect(order).toHaveBeenCalledTimes(3);
});

test("renewal and retries follow the certificate's lifetime", () => {
  const lasting = (ms: number) => ({ fromMs: 0, toMs: ms });
  expect(computeRenewalTime(lasting(90 * DAY_MS))).toBe(60 * DAY_MS);
  expect([1, 2, 3, 5000].map((failures) => computeRetryDelay(failures, undefined) / 60_000)).toEqual([
    1, 2, 4, 360,
  ]);
  expect(computeRetryDelay(20, lasting(DAY_MS))).toBe(48 * 60_000);
});

test.each(["", "-----BEGIN PRIV"])(
  "the account key %j is moved aside, and the certificate stays",
  async (damaged) => {
    order.mockReset().mockImplementation(({ key }) => certificateFor(key));
    const folder = createTemporaryFolder();
    await start(folder).says("obtained a certificate");
    const file = join(folder, "acme/ca.test-dir/account.key");
    writeFileSync(file, damaged);
    const { managed, says } = start(folder);
    await says("the ACME account key cannot be used");
    expect(managed.isIssued).toBe(true);
    expect(readFileSync(`${file}.damaged`, "utf8")).toBe(damaged);
    expect(createPrivateKey(readFileSync(file)).type).toBe("private");
  },
);
