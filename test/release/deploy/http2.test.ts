/** v2 discovery over HTTP/2, with real clients. etcd itself only speaks HTTP/1.1 for it, so HAProxy translates. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { checkPutAndGet, startMember, WAITING, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

test("etcd boots through a proxy that sends every request over HTTP/2, and curl follows it", async (context) => {
  const [lab, [haproxy, etcd]] = openLab(context, requireBoth(findProgram("haproxy"), etcd35));
  const service = await Quorate.start(lab, { flags: ["--trust-proxy=127.0.0.1"] });
  const front = `127.0.0.1:${await getFreePort()}`;
  const config = join(lab.dir, "haproxy.cfg");
  const lines = [
    "listen discovery",
    "mode http",
    `bind ${front}`,
    ...["connect", "client", "server"].map((side) => `timeout ${side} 60s`),
    "http-reuse always",
    "http-request set-header X-Forwarded-For 192.0.2.7",
    `server front ${new URL(service.url).host} proto h2`,
  ];
  writeFileSync(config, `${lines.join("\n")}\n`);
  lab.start("haproxy", haproxy, ["-db", "-f", config]);
  await eventually("HAProxy listens", () => service.curl("--fail", `http://${front}/health`));

  const { pathname } = new URL(await service.curl("--http2-prior-knowledge", "/new?size=2"));
  const poll = service.curl(
    "--http2-prior-knowledge",
    "-i",
    `${pathname}?wait=true&waitIndex=1&recursive=true`,
  );
  const flags = ["--discovery", `http://${front}${pathname}`];
  const first = await startMember(lab, etcd, { name: "infra0", flags });
  await first.program.waitForOutput(WAITING);
  expect(await poll).toMatch(/^HTTP\/2 200 .*"value":"infra0=/s);
  const members = [first, await startMember(lab, etcd, { name: "infra1", flags })];
  await waitUntilReady(members);
  await checkPutAndGet(lab, etcd, members);
  expect(await service.curl(`${pathname}?status`)).toContain('"from": "192.0.2.7"');
});
