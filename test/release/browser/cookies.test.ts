/** An attacker's website on a subdomain of a public service must not be able to lock a browser out with cookies. */
import { createHash, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { chromium } from "playwright-core";
import { expect, type TestContext, test } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { serveHttp } from "#test/unit/cli/support/command.ts";
import { chromiumFound, waitForHeadline } from "./support/browser.ts";
import { startService } from "./support/service.ts";

const HOST = "discovery.example.com";

/** Starts a public service, an attacker's website, and a browser that trusts the service's certificate. */
async function prepare(context: TestContext) {
  const [lab, executablePath] = openLab(context, chromiumFound);
  const { certFile, keyFile } = await ensureSelfSigned(lab.dir, [HOST], 1, silentLogger);
  const service = await startService([
    `--public=${HOST}`,
    "--listen-http=https://127.0.0.1:0",
    `--cert-file=${certFile}`,
    `--key-file=${keyFile}`,
  ]);
  lab.onClose(() => service.close());
  const attacker = await serveHttp((_request, response) => response.end("a stranger's page"));
  lab.onClose(attacker.close);
  // A browser ignores HSTS and Clear-Site-Data after a certificate error, unless this flag names the key.
  const key = new X509Certificate(readFileSync(certFile)).publicKey.export({ type: "spki", format: "der" });
  const browser = await chromium.launch({
    executablePath,
    args: [
      "--no-sandbox",
      "--disable-gpu",
      "--no-proxy-server",
      "--host-resolver-rules=MAP *.example.com 127.0.0.1",
      `--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`,
    ],
  });
  lab.onClose(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(WAIT_TIMEOUT_MS);
  const attackerUrl = attacker.url.replace("127.0.0.1", `stranger.d.${HOST}`);
  return {
    page,
    attackerUrl,
    consoleUrl: `${service.url.replace("127.0.0.1", HOST)}/admin`,
    receiveCookies: async (count: number, bytes: number): Promise<void> => {
      await page.goto(attackerUrl);
      await page.evaluate(
        `for (let n = 0; n < ${count}; n++) document.cookie = "c" + n + "=" + "~".repeat(${bytes}) + "; domain=${HOST}"`,
      );
      // The browser stores cookies asynchronously, but reading them in the page waits for that.
      expect(await page.evaluate('document.cookie.split(";").length')).toBe(count);
    },
  };
}

test.for([
  [6, 4000],
  [120, 100],
  [180, 4090],
] as const)(
  "the console opens after an attacker has set %i cookies of %i bytes",
  async ([count, bytes], context) => {
    const { page, consoleUrl, attackerUrl, receiveCookies } = await prepare(context);
    await receiveCookies(count, bytes);
    await page.goto(consoleUrl);
    await waitForHeadline(page, "Admin console");
    expect(await page.context().cookies()).toEqual([]);
    // HSTS now makes the browser ask for TLS, which the attacker cannot offer.
    await expect(page.goto(attackerUrl)).rejects.toThrow("ERR_SSL_PROTOCOL_ERROR");
  },
);

test("a link with a long URL does not delete ordinary cookies", async (context) => {
  const { page, consoleUrl, receiveCookies } = await prepare(context);
  await receiveCookies(20, 300);
  expect((await page.goto(`${consoleUrl}?${"a".repeat(15_000)}`))?.status()).toBe(431);
  expect(await page.context().cookies()).toHaveLength(20);
});
