import { createPrivateKey } from "node:crypto";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { ManagedCertificate } from "#discovery/acme/managed-certificate.ts";
import { orderCertificate } from "#discovery/acme/order-certificate.ts";
import { createLogger } from "#lib/log/logger.ts";
import { issueCertificate } from "#net/pki/certificate.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

vi.mock("#discovery/acme/order-certificate.ts", () => ({
  orderCertificate: vi.fn<typeof orderCertificate>(),
}));
vi.mock("#discovery/acme/renewal-info.ts", () => ({ fetchRenewalTime: () => Promise.resolve(Infinity) }));

const HOST = "discovery.example.com";
const DAY_MS = 86_400_000;
const order = vi.mocked(orderCertificate);

function issue(key: string): Promise<string> {
  const request = {
    commonName: HOST,
    hosts: [HOST],
    usages: ["server"],
    key: createPrivateKey(key),
  } as const;
  const validity = { notBefore: new Date(Date.now() - DAY_MS), notAfter: new Date(Date.now() + 89 * DAY_MS) };
  return issueCertificate(request, validity, "self");
}

function open(folder: string, onLine: (line: string) => void): ManagedCertificate {
  const options = { host: HOST, contact: undefined, directory: "https://ca.test/dir" };
  return new ManagedCertificate(options, folder, createLogger("info", onLine));
}

test("after a crash at any step of an order, the service has its certificate, or orders one within the CA's limits", async () => {
  const folder = createTemporaryFolder();
  let allowed = ["orders", "waits"];
  const steps = await crashAtEveryStep({
    storage: createFolderStorage(folder),
    model: () => allowed,
    async run() {
      order.mockImplementation(({ key }) => {
        allowed = ["waits", "serves"];
        return issue(key);
      });
      const obtained = Promise.withResolvers<void>();
      const managed = open(folder, (line) => line.includes("obtained") && obtained.resolve());
      managed.start();
      await obtained.promise;
      await managed.close();
      allowed = ["serves"];
    },
    crashed: {
      "a restart": async (copy) => {
        order.mockReset().mockImplementation(({ key }) => issue(key));
        const lines: string[] = [];
        const managed = open(copy, (line) => lines.push(line));
        const { isIssued } = managed;
        const metrics = await managed.metrics.metrics();
        managed.start();
        await managed.close();
        if (order.mock.calls.length > 0) return "orders";
        if (!isIssued) return "waits";
        expect(lines, "the log of a service that has a new certificate").toEqual([]);
        expect(metrics).toContain("quorate_certificate_failures 0");
        return "serves";
      },
    },
  });
  expect(steps.join()).toContain(join("acme", "ca.test-dir", `${HOST}.pem`));
});
