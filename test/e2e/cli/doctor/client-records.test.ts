/** Doctor compares the client SRV records with a real etcd that has plain peers and HTTPS clients. */
import { expect, type TestContext, test } from "vitest";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { PATIENT, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { containing, QUORATE, runDoctor } from "./examine.ts";

const HOST = "10.0.1.10";
const CLIENT_URL = `https://${HOST}:4001`;
const LISTED = `m=http://${HOST}:2380`;

/** Creates a token, and boots one member from it. */
async function startCluster(context: TestContext, query: string, kind: "dns" | "open") {
  const [lab, [, etcd]] = openLab(context, requireBoth(namespaces, etcd35));
  const place = await openNamespace(lab, { addresses: [HOST], nameserver: "127.0.0.1" });
  const serveFlags = ["--dns-name-server-address=127.0.0.1"];
  const service = await Quorate.start(lab, { place, flags: serveFlags, port: 8087, dns: "127.0.0.1:53" });
  const url = await service.newToken(query);
  const domain = await service.fetchDomain(url);
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("m", [`IP:${HOST}`, `DNS:${domain}`, `DNS:*.${domain}`]);
  const flags = [
    kind === "dns" ? `--discovery-srv=${domain}` : `--discovery=${url}`,
    `--listen-client-urls=${CLIENT_URL}`,
    `--advertise-client-urls=${CLIENT_URL}`,
    `--cert-file=${cert}`,
    `--key-file=${key}`,
  ];
  await waitUntilReady([
    await startMember(lab, etcd, { name: "m", host: HOST, place, peerPort: 2380, flags }),
  ]);
  const tls = [`--cacert=${authority.ca}`, "--insecure-discovery=true"];
  const examine = (target: string) => runDoctor(lab, [...tls, target], { place });
  return { lab, etcd, place, url, domain, tls, examine };
}

test("doctor finds wrong client records by a DNS token's URL and domain, and its advice corrects them", async (context) => {
  const { lab, etcd, place, url, domain, tls, examine } = await startCluster(
    context,
    `member=${LISTED}`,
    "dns",
  );
  const wrong = {
    client_srv_differs: containing(`say http on port 2379, but members advertise ${CLIENT_URL}`),
  };
  expect(await examine(url)).toEqual(wrong);
  expect(await examine(domain)).toEqual(wrong);

  const report = await lab.ok(QUORATE, ["doctor", "--timeout=60s", ...tls, url], { place });
  const [, advised = ""] = /`quorate token set-members URL NAME=PEER_URL… (.*?)`/.exec(report) ?? [];
  await lab.ok(QUORATE, ["token", "set-members", url, LISTED, ...advised.split(" ")], { place });
  expect(await examine(url)).toEqual({});
  expect(await examine(domain)).toEqual({});
  const put = [`--discovery-srv=${domain}`, ...tls, ...PATIENT[3], "put", "k", "v"];
  expect(await lab.ok(etcd.etcdctl, put, { place })).toBe("OK");
});

test("with an open token's URL, doctor reports the wrong scheme", async (context) => {
  const { url, examine } = await startCluster(context, "size=1", "open");
  expect(await examine(url)).toEqual({ client_srv_differs: containing("say http, but") });
});

test("an open token's wrong port is only reported for its domain", async (context) => {
  const { url, domain, examine } = await startCluster(context, "size=1&client-scheme=https", "open");
  expect(await examine(url)).toEqual({});
  expect(await examine(domain)).toEqual({ client_srv_differs: containing("say https on port 2379, but") });
});
