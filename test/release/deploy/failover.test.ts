/** Tests the balancer files for several front ends, with each fault at its worst moment: after the commit. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { etcd34, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { BALANCERS, FRONT_ENDS } from "./balancers.ts";

const BASE = "https://127.0.0.1";
/** A source address that no interface has, so that the service does not treat the client as local. */
const CLIENT = "127.0.0.77";
const VALUE = "a=http://10.0.1.10:2380";
/** nginx skips a failed front end for `fail_timeout`, which it measures in whole seconds. */
const NGINX_SKIPS_MS = 4000;

function grpcPut(token: string): Buffer {
  const key = Buffer.from(`/_etcd/registry/${token.slice(-32)}/members/a1`);
  const message = encodeMessage(PutRequestSchema, { key, value: Buffer.from(VALUE) });
  return Buffer.from([0, 0, 0, 0, message.length, ...message]);
}

test.for(BALANCERS)(
  "$name fails over from a faulty front end, and ignores forged client headers",
  async ({ name, file, start }, context) => {
    const [lab, [, [program, etcd]]] = openLab(
      context,
      requireBoth(namespaces, requireBoth(findProgram(name), etcd34)),
    );
    const place = await openNamespace(lab, { addresses: FRONT_ENDS, nameserver: "127.0.0.1" });
    const service = await Quorate.start(lab, {
      place,
      port: 8087,
      flags: ["--trust-proxy=127.0.0.1", "--dns-allow-domain=example.com"],
    });
    const fronts = lab.start(
      "front ends",
      process.execPath,
      [join(import.meta.dirname, "faulty-front-ends.ts")],
      { place },
    );
    await fronts.waitForOutput(/listening/);
    const authority = await makeAuthority(lab);
    await start(lab, program, file, await authority.issue("discovery", ["IP:127.0.0.1"]), place);

    const forged = [
      "X-Forwarded-For: 203.0.113.9",
      "X-Forwarded-Host: evil.test",
      "X-Quorate-Connection: forged",
    ].flatMap((header) => ["-H", header]);
    const curl = (...args: readonly string[]): Promise<string> =>
      lab.ok("curl", ["-sS", "--cacert", authority.ca, "--interface", CLIENT, ...forged, ...args], { place });
    const status = (...args: readonly string[]): Promise<string> =>
      curl("-o", "/dev/null", "-w", "%{http_code}", ...args);
    const newToken = async (): Promise<string> => {
      await eventually("the balancer has a front end", () => curl("--fail", `${BASE}/health`));
      return curl("--fail", `${BASE}/new?size=1`);
    };
    const listMembers = async (token: string): Promise<unknown> =>
      (await service.status(new URL(token).pathname)).members;

    expect(await newToken()).toContain(`${BASE}/`);
    for (const path of ["/metrics", "/metrics/", "//metrics?x", "/%6Detrics"])
      expect([path, await status(BASE + path)]).toEqual([path, "403"]);

    // A registration that the balancer retries succeeds, although its first attempt has completed the token. Once the
    // founder has watched its key, the same registration fails.
    for (const fault of ["crash", "silence", "403", "503"]) {
      const token = await newToken();
      const put = ["--http1.1", "-XPUT", "-d", `value=${VALUE}`, `${token}/a1?fault=${fault}`];
      const { node } = JSON.parse(await curl("--fail", ...put)) as { node: { createdIndex: number } };
      const watch = `${token}/a1?wait=true&recursive=false&waitIndex=${node.createdIndex}&fault=${fault}`;
      expect([fault, await status("--http1.1", watch), await status(...put)]).toEqual([fault, "200", "412"]);
      expect(await listMembers(token)).toMatchObject([{ from: CLIENT }]);
    }

    // With gRPC the client retries, which only succeeds on the same connection.
    // HAProxy adds its X-Forwarded-For line after the forged one.
    const token = await newToken();
    const body = join(lab.dir, "put");
    writeFileSync(body, grpcPut(token));
    const call = [
      "-v",
      "-H",
      "Content-Type: application/grpc",
      "-H",
      "TE: trailers",
      "--data-binary",
      `@${body}`,
    ];
    const url = `${BASE}/etcdserverpb.KV/Put`;
    const output = (await curl(...call, url, url)) + (await curl(...call, url));
    expect(output.match(/(?<=grpc-status: )\d+/g)).toEqual(["0", "0", "6"]);
    expect(await listMembers(token)).toMatchObject([{ from: CLIENT }]);

    // A domain claim must not be retried: the retry would get 409, as if somebody else had claimed the domain. Use
    // HTTP/1.1, because with HTTP/2 curl itself retries.
    expect(await status("--http1.1", `${BASE}/new?domain=a.example.com&fault=crash`)).toBe("502");

    // etcd repeats the query of its discovery URL, so each step of its discovery meets a crash.
    const flags = ["--discovery", `${await newToken()}?fault=crash`];
    const member = await startMember(lab, etcd, {
      name: "a",
      place,
      flags,
      env: { SSL_CERT_FILE: authority.ca },
    });
    await member.program.waitForOutput(READY);
    for (const address of FRONT_ENDS) expect(fronts.output).toContain(address);

    // While nginx skips the other two front ends, its second try can go to the stopped one again, as a backup.
    if (name === "nginx") await pause(NGINX_SKIPS_MS);
    // A claim does fail over to the next front end if it was never sent.
    fronts.kill("SIGUSR2");
    await fronts.waitForOutput(/stopped/);
    for (const label of "bcd") expect(await status(`${BASE}/new?domain=${label}.example.com`)).toBe("200");
  },
);
