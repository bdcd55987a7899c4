/** A token expires through time alone, without any request. DNS must notice that when HTTP does. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { ProgramClock } from "#test/support/lab/program-clock.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

const ZONE = "discovery.internal";
const TTL_MS = 5000;
const TTL = [`--token-ttl=${TTL_MS}ms`, `--cluster-ttl=${TTL_MS}ms`];

function query(lab: Lab, server: string, ...question: readonly string[]): Promise<string> {
  const [host, port = ""] = server.split(":");
  return lab.ok("dig", [`@${host}`, "-p", port, ...question]);
}

/** Creates a token with one member. The member registers instead of being listed, so that the token expires. */
async function createToken(service: Quorate): Promise<{ url: string; domain: string }> {
  const url = await service.newToken("size=1");
  const value = "value=infra0=http://10.0.1.10:2380";
  await service.curl("--fail-with-body", "-XPUT", "-d", value, `${url}/abc?prevExist=false`);
  return { url, domain: await service.fetchDomain(url) };
}

async function expire(clock: ProgramClock, url: string): Promise<void> {
  clock.advance(TTL_MS);
  expect(await (await fetch(url)).text()).toContain("expired");
}

test.for([
  ["a zone of tokens", []],
  ["a zone that also holds domains", [`--dns-allow-domain=${ZONE}`]],
] as const)("in %s, cached names end as soon as their token expires", async ([, flags], context) => {
  const [lab] = openLab(context, findProgram("dig"));
  const dns = `127.0.0.1:${await getFreePort()}`;
  const clock = new ProgramClock(lab);
  const service = await Quorate.start(lab, { env: clock.env, dns, flags: [...TTL, ...flags] });
  const { url, domain } = await createToken(service);
  const listStatuses = async (name: string, type: string): Promise<string[] | null> => {
    const answers = await query(lab, dns, name, type, "+notcp", name, type, "+tcp");
    return answers.match(/(?<=status: )\w+/g);
  };
  expect(await listStatuses(`_etcd-server._tcp.${domain}`, "SRV")).toEqual(["NOERROR", "NOERROR"]);
  expect(await listStatuses(domain, "A")).toEqual(["NOERROR", "NOERROR"]);

  await expire(clock, url);
  expect(await listStatuses(`_etcd-server._tcp.${domain}`, "SRV")).toEqual(["NXDOMAIN", "NXDOMAIN"]);
  expect(await listStatuses(domain, "A")).toEqual(["NXDOMAIN", "NXDOMAIN"]);
  // No answer is cached for this question, but the token's records are.
  expect(await listStatuses(domain, "TXT")).toEqual(["NXDOMAIN", "NXDOMAIN"]);
});

test("a secondary drops a token's names when the token expires", async (context) => {
  const [lab, [named]] = openLab(context, requireBoth(findProgram("named"), findProgram("dig")));
  const port = await getFreePort();
  const secondary = `127.0.0.1:${port}`;
  const clock = new ProgramClock(lab);
  const service = await Quorate.start(lab, {
    env: clock.env,
    flags: [...TTL, `--dns-secondary=${secondary}`],
  });
  const config = join(lab.dir, "named.conf");
  writeFileSync(
    config,
    `options { directory "${lab.dir}"; pid-file none; session-keyfile none; dnssec-validation no; recursion no;
  listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; }; notify no; };
controls { };
zone "${ZONE}" { type secondary; primaries { ${service.dns.replace(":", " port ")}; }; };\n`,
  );
  await lab.start("named", named, ["-g", "-c", config]).waitForOutput(/transferred serial/);
  const { url, domain } = await createToken(service);
  const querySecondary = (): Promise<string> => query(lab, secondary, `_etcd-server._tcp.${domain}`, "SRV");
  const polling = { interval: 200 };
  await expect.poll(querySecondary, polling).toContain("0 1 2380");

  await expire(clock, url);
  await expect.poll(querySecondary, polling).toContain("status: NXDOMAIN");
  expect(await query(lab, service.dns, ZONE, "AXFR")).not.toContain(domain);
  // The secondary chooses the TTL of its negative answers itself, from the SOA record.
  expect(await querySecondary()).toMatch(/\s2\s+IN\s+SOA\s/);
});
