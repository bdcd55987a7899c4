/** Two front ends over one real etcd: what they must agree on, and what they say when the etcd is full or down. */
import { Resolver } from "node:dns/promises";
import { expect, test } from "vitest";
import { newWatchCreateRequest } from "../../src/wire/proto/gen/rpc.ts";
import { FaceClient, utf8 } from "../discovery/v3/client.ts";
import { freePort } from "../support/ports.ts";
import { etcd34 } from "./support/binaries.ts";
import { etcdctl, READY, startMember } from "./support/etcd.ts";
import { eventually } from "./support/eventually.ts";
import { openLab } from "./support/lab.ts";
import { Quorate } from "./support/quorate.ts";

async function statuses({ url }: Quorate, ...paths: readonly string[]): Promise<number[]> {
  return Promise.all(paths.map(async (path) => (await fetch(new URL(path, url))).status));
}

async function serialAt({ dns }: Quorate): Promise<number> {
  const resolver = new Resolver();
  resolver.setServers([dns]);
  return (await resolver.resolveSoa("discovery.internal")).serial;
}

test("front ends agree, delete expired tokens, and report a store that is down or full", async (context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const store = await startMember(lab, etcd, { name: "store", flags: ["--quota-backend-bytes=1000000"] });
  await store.program.says(READY);
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [store.clientUrl], "3", ...args);
  const flags = ["--store=etcd", `--store-endpoints=${store.clientUrl}`];
  const [a, b] = await Promise.all([
    Quorate.start(lab, { flags: [...flags, "--dns-threads=1"], dns: `127.0.0.1:${await freePort()}` }),
    Quorate.start(lab, { flags: [...flags, "--token-ttl=1s", "--gc-interval=1s"] }),
  ]);

  // A token that is created again continues above its forgotten life.
  const custom = await b.customToken("again", 1);
  await b.program.says(/"forgotten":1/);
  await a.customToken("again", 1);
  expect(JSON.parse(await b.curl(custom))).toMatchObject({ node: { createdIndex: 4 } });

  // A v3 client resumes after the revision in any header, so that must be the token's index and not etcd's revision.
  const token = new URL(await a.newToken("size=1")).pathname;
  const key = `/_etcd/registry${token}/members/a1`;
  const watch = new FaceClient(b.url).watch();
  watch.send({ createRequest: newWatchCreateRequest({ key: utf8(key) }) });
  expect(await watch.next()).toMatchObject({ created: true, header: { revision: 2 } });
  expect(await new FaceClient(a.url).put(key, "a=http://10.0.0.1:2380")).toMatchObject({
    header: { revision: 3 },
  });
  expect(await watch.next()).toMatchObject({ header: { revision: 3 }, events: [{ kv: { modRevision: 3 } }] });
  await eventually("the serials agree", async () => (await serialAt(a)) === (await serialAt(b)) || undefined);

  store.program.kill("SIGSTOP");
  await b.program.says(/etcd cluster is unreachable/);
  expect(await statuses(b, token, custom, "/new", "/health", "/readyz")).toEqual([200, 503, 503, 503, 503]);
  expect((await fetch(`${b.url}/new`)).headers.get("Retry-After")).toBe("1");
  expect(await b.curl("/metrics")).toContain("quorate_store_up 0");
  store.program.kill("SIGCONT");
  await b.program.says(/etcd cluster is reachable again/);
  expect(b.program.output.match(/"level":"(?:warn|error)"/g)).toHaveLength(1);

  const filler = JSON.stringify({ key: "AAAA", value: "A".repeat(1_600_000) });
  await fetch(`${store.clientUrl}/v3/kv/put`, { method: "POST", body: filler });
  await eventually(
    "the store is full",
    async () => (await b.curl("/health")).includes("out of space") || undefined,
  );
  expect(await statuses(b, token, custom, "/new", "/readyz")).toEqual([200, 200, 503, 200]);
  await ctl("alarm", "disarm");
  await b.newToken();
  expect(await b.program.stop("SIGTERM")).toMatchObject({ code: 0 });
});
