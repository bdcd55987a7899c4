/** Real etcd that depends on the service while it is upgraded. */
import { expect, test } from "vitest";
import { requireFound } from "#test/support/lab/binaries.ts";
import { type Member, startMember, WAITING, waitUntilReady } from "#test/support/lab/etcd.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { ADDRESSES, fillRegistry } from "./fill-registry.ts";
import { findPath, openSite, type Site } from "./site.ts";
import { STORE_TYPES } from "./stores.ts";

const SPARE = "10.0.1.13";
const ENDPOINT = "http://10.0.1.10:2379";
const LISTEN = { port: 8087, dns: "127.0.0.1:53" };

/** Starts the members, or kills and restarts them. Each is only ready once it has reached a leader. */
async function startDnsCluster(
  { lab, etcd, place }: Site,
  domain: string,
  addresses: readonly string[],
  running: readonly Member[] = [],
): Promise<Member[]> {
  await Promise.all(running.map(({ program }) => program.stop("SIGKILL")));
  const options = { place, clientPort: 2379, peerPort: 2380, flags: ["--discovery-srv", domain] };
  const members = await Promise.all(
    addresses.map((host, at) => startMember(lab, etcd, { name: `infra${at}`, host, ...options })),
  );
  await waitUntilReady(members);
  return members;
}

test.concurrent.for(STORE_TYPES)(
  "%s: after the upgrade, a waiting etcd boots, and a cluster that booted from DNS restarts and moves a member",
  async (type, context) => {
    requireFound(context, namespaces);
    const site = await openSite(context, { addresses: [...ADDRESSES, SPARE], nameserver: "127.0.0.1" });
    const { lab, etcd, place } = site;
    const store = site.createStore[type]("upgraded");
    const old = await fillRegistry(site, store, LISTEN);

    const url = old.url + (await findPath(old, "dns"));
    const domain = await old.fetchDomain(url);
    let members = await startDnsCluster(site, domain, ADDRESSES);
    await site.etcdctl(ENDPOINT, "put", "greeting", "hello");
    const peerUrl = /infra2, (\S+),/.exec(await site.etcdctl(ENDPOINT, "member", "list"))?.[1];
    expect(peerUrl).toBe(`http://infra2.${domain}:2380`);

    const completing = await old.newToken("size=2");
    const flags = ["--discovery", completing];
    const waiting = await startMember(lab, etcd, { name: "early", flags, place });
    await waiting.program.waitForOutput(WAITING);

    const custom = "/v2/keys/custom/complete";
    await old.curl("--fail", "-XPUT", "-dvalue=1", `${custom}/_config/size`);
    await old.curl("--fail", "-XPUT", "-dvalue=m0=http://10.0.2.10:2380", `${custom}/a0?prevExist=false`);
    const { members: founders } = await old.status(old.url + custom);

    await old.program.stop();
    const service = await site.serve("current", store, LISTEN);
    const late = await startMember(lab, etcd, { name: "late", flags, place });
    members = await startDnsCluster(site, domain, ADDRESSES, members);
    await waitUntilReady([waiting, late]);
    // A complete token has no date, whichever version has completed it.
    expect(await service.status(completing)).not.toHaveProperty("expires_at");
    expect(await service.status(await findPath(service, "complete"))).not.toHaveProperty("expires_at");
    expect(await service.status(old.url + custom)).toMatchObject({ state: "complete", members: founders });
    // The previous release gave a complete custom token a date, which goes when a starting proxy reads the size.
    await service.curl("--fail", `${custom}/_config/size`);
    await context.expect.poll(() => service.status(old.url + custom)).not.toHaveProperty("expires_at");

    const moved = await service.curl("-XPUT", `-durl=http://${SPARE}:2380`, `${url}/members/infra2`);
    expect(JSON.parse(moved)).toMatchObject({ change: "moved", published_url: peerUrl });
    await service.restart("SIGKILL");
    await startDnsCluster(site, domain, ADDRESSES.with(2, SPARE), members);
    expect(await site.etcdctl(`http://${SPARE}:2379`, "get", "--print-value-only", "greeting")).toBe("hello");

    await service.program.stop();
    const rolledBack = await site.serve("previous", store, LISTEN);
    expect(await rolledBack.status(completing)).toMatchObject({ state: "complete" });
    expect(await rolledBack.status(completing)).not.toHaveProperty("expires_at");
  },
);
