/** A front end of the previous release that still runs after the upgrade may fail, but must not mislead its clients. */
import { expect, test } from "vitest";
import { fillRegistry } from "./fill-registry.ts";
import { getAll, listReadPaths, readSerial, send, transferZone, ZONES } from "./read-registry.ts";
import { findPath, openSite } from "./site.ts";

/** A v2 write that could not be stored gets status 403, because etcd does not print the reason for a 503. */
const UNAVAILABLE = /^HTTP\/1.1 (?:503 |403 .*cannot use its registry)/s;
/** dig prints this if the server rejects a transfer, or closes the connection before its end. */
const TRANSFER_FAILED = /Transfer failed|communications error.*(?:end of file|connection reset)/;

test("a forgotten front end of the previous release neither answers from its caches nor writes", async (context) => {
  const site = await openSite(context);
  const store = site.createStore.etcd("shared");
  const old = await fillRegistry(site, store);
  const moved = await findPath(old, "0.5-declared");
  const deleted = await findPath(old, "keyed-dns");
  const completed = await findPath(old, "waiting");
  const untouchedDns = await findPath(old, "dns");
  const untouchedOpen = await findPath(old, "v3");

  // Fill the caches with every token and every record, and with a name that does not exist yet.
  const paths = await listReadPaths(old);
  const before = await getAll(old, paths);
  const readablePaths = paths.filter((path) => before[`GET ${path}`]?.startsWith("HTTP/1.1 200 "));
  const serial = await readSerial(site, old);
  const records = (await Promise.all(ZONES.map((zone) => transferZone(site, old, zone)))).flat();
  const questions = records
    .filter((record) => !record.startsWith("ns."))
    .flatMap((record) => /^(\S+) \d+ IN (A|AAAA|SRV) /.exec(record)?.slice(1) ?? []);
  const askOld = async (): Promise<Set<string>> => {
    const output = await site.dig(old, ...questions, "a.new.example.com", "A");
    return new Set(output.match(/(?<=status: )\w+/g));
  };
  expect(await askOld()).toEqual(new Set(["NOERROR", "NXDOMAIN"]));

  const service = await site.serve("current", store);
  await service.curl("--fail", "-XPUT", "-durl=http://10.0.7.10:2380", `${moved}/members/infra0`);
  await service.curl("--fail", "-XDELETE", deleted);
  await service.curl("--fail", "-XPUT", "-dvalue=last=http://10.0.7.11:2380", `${completed}/e0`);
  const created = await service.newToken("domain=new.example.com&member=a=http://10.0.7.12:2380");

  expect.soft(await askOld()).toEqual(new Set(["SERVFAIL"]));
  for (const zone of ZONES)
    for (const type of ["AXFR", `IXFR=${serial}`])
      expect.soft(await site.dig(old, zone, type).catch(String)).toMatch(TRANSFER_FAILED);
  const responses = await getAll(old, ["/readyz", `${new URL(created).pathname}?status`, ...readablePaths]);
  expect.soft(Object.entries(responses).filter(([, response]) => !UNAVAILABLE.test(response))).toEqual([]);

  const stored = await store.read("tokens/");
  for (const request of [
    ["/new"],
    ["-XPUT", "-dvalue=1", "/v2/keys/custom/stray/_config/size"],
    ["-XPUT", "-dvalue=stray=http://10.0.8.10:2380", `${completed}/e1`],
    ["-XPUT", "-dvalue=stray=http://10.0.8.10:2380", "/v2/keys/custom/live/e1"],
    ["-XPUT", "-durl=http://10.0.8.10:2380", `${untouchedDns}/members/infra0`],
    ["-XDELETE", untouchedOpen],
  ])
    expect.soft(await send(old, ...request), request.join(" ")).toMatch(UNAVAILABLE);
  for (const command of [
    ["get", "--prefix", `/_etcd/registry${completed}/`],
    ["put", `/_etcd/registry${untouchedOpen}/members/c1`, "stray=http://10.0.8.10:2380"],
  ])
    await expect(site.etcdctl(old.url, ...command)).rejects.toThrow("Unavailable");
  await expect(old.restart("SIGTERM")).rejects.toThrow("it has format 2");
  expect(await store.read("tokens/")).toEqual(stored);
});
