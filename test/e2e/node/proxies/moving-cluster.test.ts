/** A proxy follows its cluster to other machines, or says how to bring it there. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { etcd34, etcd35 } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { awaitWrites, KINDS, type ProxyMachine, type Row, Site } from "./site.ts";

const ADVICE =
  /delete (\S+), and start it again as `quorate (node --proxy=on --initial-cluster=)NAME=PEER_URL,…`/;

async function followAdvice(site: Site, proxy: ProxyMachine): Promise<void> {
  const refusal = await proxy.writer.awaitRefusals(/no member of this proxy's cluster \w+ answers.*delete /);
  expect(refusal).toMatch(ADVICE);
  const [, file = "", command = ""] = ADVICE.exec(refusal) ?? [];
  rmSync(file);
  proxy.args = [...`${command}${site.initialCluster}`.split(" "), ...proxy.ownFlags];
  await proxy.start();
}

test.concurrent.for(selectRows<Row>([["http", etcd35]], [["https", etcd34]]))(
  "all proxies follow the replacement of every member, and SRV proxies follow a restore, with %s peers",
  async ([scheme, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const site = await Site.open(lab, etcd, scheme);
    const running = KINDS.map((kind) => site.addProxy(kind));
    const wasOff = site.addProxy("srv", "was-off-srv");
    const all = [...running, wasOff];
    for (const proxy of all) await proxy.start();
    await awaitWrites("started", all);
    await wasOff.stop();

    const [first, ...others] = site.members;
    const added = await site.replace(must(first, () => "no member"));
    // A proxy cannot follow if all the members that it knows leave before it has asked any of them.
    await Promise.all(running.map((proxy) => proxy.awaitEndpoint(added)));
    for (const member of others) await site.replace(member);
    await awaitWrites("all members are replaced", running);
    await wasOff.start();
    await awaitWrites("started after the replacements", [wasOff]);
    expect(await site.listLostWrites(all)).toEqual([]);

    await site.etcdctl("put", "greeting", "hello");
    await site.restoreElsewhere();
    const withSrv = all.filter(({ name }) => name.endsWith("srv"));
    const withoutSrv = all.filter((proxy) => !withSrv.includes(proxy));
    await awaitWrites("restored under new names", withSrv);
    await Promise.all(withoutSrv.map((proxy) => followAdvice(site, proxy)));
    await awaitWrites("restarted as advised", withoutSrv);
    for (const { writer } of all) {
      const { body } = await writer.request(
        "/v3/kv/range",
        "POST",
        JSON.stringify({ key: btoa("greeting") }),
      );
      expect(JSON.parse(body)).toMatchObject({ kvs: [{ value: btoa("hello") }] });
    }
  },
);
