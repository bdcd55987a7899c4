/** Front ends of different versions that use the same registry in etcd. */

import { expect, test } from "vitest";
import { CONVERTED_FORMAT } from "#discovery/registry/etcd/meta.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { fillRegistry } from "./fill-registry.ts";
import {
  getAll,
  hideCurrentIndex,
  listReadPaths,
  readHttpAndDns,
  readSerial,
  send,
  transferZone,
  ZONES,
} from "./read-registry.ts";
import { findPath, openSite } from "./site.ts";

/** A v2 write that could not be stored gets status 403, because etcd does not print the reason for a 503. */
const UNAVAILABLE = /^HTTP\/1.1 (?:503 |403 .*cannot use its registry)/s;
/** dig prints this if the server rejects a transfer, or closes the connection before its end. */
const TRANSFER_FAILED = /Transfer failed|communications error.*(?:end of file|connection reset)/;

test.concurrent("front ends of the previous release and of this version serve each other's changes", async (context) => {
  const site = await openSite(context);
  const store = site.createStore.etcd("shared");
  const old = await fillRegistry(site, store);
  const service = await site.serve("current", store);
  const edited = await findPath(old, "dns");
  const waiting = await findPath(old, "refusals");

  for (const [at, [writer, reader]] of (
    [
      [service, old],
      [old, service],
    ] as const
  ).entries()) {
    // This also fills the reader's caches.
    const before = await readHttpAndDns(site, reader);
    await writer.curl("--fail", "-XPUT", `-durl=http://10.0.7.1${at}:2380`, `${edited}/members/infra0`);
    await writer.curl("--fail", "-XPUT", `-dvalue=late${at}=http://10.0.8.1${at}:2380`, `${waiting}/e${at}`);
    await writer.curl("--fail", "-XDELETE", await findPath(writer, at === 0 ? "dns-edited" : "complete"));
    await writer.newToken(`domain=new${at}.example.com&member=a=http://10.0.9.1${at}:2380`);
    await eventually("both front ends have seen the last change", async () => {
      const question = ["+short", `a.new${at}.example.com`, "A"];
      const answers = await Promise.all([site.dig(writer, ...question), site.dig(reader, ...question)]);
      return answers.every((answer) => answer !== "") || undefined;
    });
    const after = await readHttpAndDns(site, reader);
    expect(hideCurrentIndex(after)).not.toEqual(hideCurrentIndex(before));
    expect(after).toEqual(await readHttpAndDns(site, writer));
  }
});

test.concurrent("a forgotten front end neither answers from its caches nor writes once the registry has a newer format", async (context) => {
  const site = await openSite(context);
  const store = site.createStore.etcd("shared");
  const previous = await fillRegistry(site, store);
  await previous.program.stop();
  const old = await site.serve("current", store);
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

  // No version has a newer format yet, so the test changes `meta` as an upgrade does: first the serial, and then the format.
  const meta = JSON.parse((await store.read("meta"))["meta"] ?? "") as { format: number; serialBase: number };
  const serialBase = meta.serialBase + 1;
  await store.write([["meta", JSON.stringify({ ...meta, serialBase })]]);
  await context.expect.poll(() => readSerial(site, old)).toBeGreaterThan(serial);
  // The new serial has emptied the caches, so fill them again.
  await Promise.all([askOld(), getAll(old, paths)]);
  const format = CONVERTED_FORMAT + 1;
  await store.write([["meta", JSON.stringify({ ...meta, serialBase, format })]]);

  await context.expect.poll(askOld).toEqual(new Set(["SERVFAIL"]));
  for (const zone of ZONES)
    for (const type of ["AXFR", `IXFR=${serial}`])
      context.expect.soft(await site.dig(old, zone, type).catch(String)).toMatch(TRANSFER_FAILED);
  const responses = await getAll(old, ["/readyz", ...readablePaths]);
  const served = Object.entries(responses).filter(([, response]) => !UNAVAILABLE.test(response));
  context.expect.soft(served).toEqual([]);

  const stored = await store.read("tokens/");
  for (const request of [
    ["/new"],
    ["-XPUT", "-dvalue=1", "/v2/keys/custom/stray/_config/size"],
    ["-XPUT", "-dvalue=stray=http://10.0.8.10:2380", `${completed}/e1`],
    ["-XPUT", "-dvalue=stray=http://10.0.8.10:2380", "/v2/keys/custom/live/e1"],
    ["-XPUT", "-durl=http://10.0.8.10:2380", `${untouchedDns}/members/infra0`],
    ["-XDELETE", untouchedOpen],
  ])
    context.expect.soft(await send(old, ...request), request.join(" ")).toMatch(UNAVAILABLE);
  for (const command of [
    ["get", "--prefix", `/_etcd/registry${completed}/`],
    ["put", `/_etcd/registry${untouchedOpen}/members/c1`, "stray=http://10.0.8.10:2380"],
  ])
    await expect(site.etcdctl(old.url, ...command)).rejects.toThrow("Unavailable");
  await expect(old.restart("SIGTERM")).rejects.toThrow(`it has format ${format}`);
  expect(await store.read("tokens/")).toEqual(stored);
});
