/** Another program fills the disk of the service. That may reject changes, but running clusters must keep their tokens and names. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";
import { getFreePort } from "#test/support/ports.ts";

const TOKENS = 100;
/** The service measures the disk every second, and looks for tokens to evict four times as often. */
const NOTICED_MS = 2000;

test.concurrent.for([
  ["a private service", []],
  ["a service with secondaries", ["--dns-allow-transfer=127.0.0.1"]],
  [
    "a public service",
    ["--public=discovery.example.com", "--rate-limit=1000", "--dns-zone=discovery.internal"],
  ],
] as const)("%s deletes nothing on a full disk, restarts on it, and recovers", async ([, more], context) => {
  const [lab, [, dig]] = openLab(context, requireBoth(smallDisks, findProgram("dig")));
  const disk = await openSmallDisk(lab, "64m");
  const port = await getFreePort();
  const flags = [...more, `--data-dir=${join(disk.dir, "data")}`, `--public-url=http://127.0.0.1:${port}`];
  const service = await Quorate.start(lab, { place: disk.place, port, flags });
  const ask = (...question: readonly string[]): Promise<string> =>
    lab.ok(dig, ["@127.0.0.1", "-p", service.dns.replace(/.*:/, ""), "+short", ...question]);
  const getStatus = async (target: string): Promise<number> =>
    (await fetch(new URL(target, service.url))).status;

  const urls: string[] = [];
  while (urls.length < TOKENS) urls.push(await (await fetch(`${service.url}/new?size=1`)).text());
  const [oldest = ""] = urls;
  await service.curl("--fail-with-body", "-XPUT", "-dvalue=infra0=http://10.0.1.10:2380", `${oldest}/a1`);
  const domain = await service.fetchDomain(oldest);
  const expectNothingLost = async (): Promise<void> => {
    await sleep(NOTICED_MS);
    expect(await Promise.all(urls.map(getStatus))).toEqual(urls.map(() => 200));
    expect(await ask(`_etcd-server._tcp.${domain}`, "SRV")).toContain(" 2380 ");
  };

  await disk.fill();
  await expectNothingLost();
  expect(await service.curl("/new")).toContain("should free disk space");

  await service.restart("SIGKILL");
  await expectNothingLost();

  // SQLite can go on writing within its log. But a clean stop deletes the log, and the other program takes that room too.
  await disk.empty();
  await service.program.stop();
  await disk.fill();
  await service.restart("SIGTERM");
  await expectNothingLost();
  expect(await service.curl("/health")).toMatch(/^registrations cannot be stored/);

  await disk.empty();
  await context.expect.poll(() => Promise.all(["/health", "/new"].map(getStatus))).toEqual([200, 200]);
  await expectNothingLost();
  const allowsTransfers = more.some((flag) => flag.startsWith("--dns-allow-transfer"));
  expect((await ask("discovery.internal", "AXFR")).includes("10.0.1.10")).toBe(allowsTransfers);
});
