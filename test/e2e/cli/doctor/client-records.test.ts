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

/** Creates a token, and boots one member from it. The member also has a plain port, which it does not advertise. */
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
    `--listen-client-urls=${CLIENT_URL},http://${HOST}:4002`,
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
    `follow=false&member=${LISTED}`,
    "dns",
  );
  const wrong = {
    client_srv_differs: containing(`say http on port 2379, but members advertise ${CLIENT_URL}`),
  };
  expect(await examine(url)).toEqual(wrong);
  expect(await examine(domain)).toEqual(wrong);

  const { output: report } = await lab.run(QUORATE, ["doctor", "--timeout=60s", ...tls, url], { place });
  const [, advised = ""] = /`quorate token set URL (.*?)`/.exec(report) ?? [];
  await lab.ok(QUORATE, ["token", "set", url, ...advised.split(" ")], { place });
  expect(await examine(url)).toEqual({});
  expect(await examine(domain)).toEqual({});
  const put = [`--discovery-srv=${domain}`, ...tls, ...PATIENT[3], "put", "k", "v"];
  expect(await lab.ok(etcd.etcdctl, put, { place })).toBe("OK");
});

test("doctor finds an open token's wrong port by its URL and domain, although the service does not look", async (context) => {
  const { url, domain, examine } = await startCluster(
    context,
    "follow=false&size=1&client-scheme=https",
    "open",
  );
  for (const target of [url, domain])
    expect(await examine(target)).toEqual({ client_srv_differs: containing("say https on port 2379, but") });
});

test("ctl does not fall back to a token's plain records if the members advertise https", async (context) => {
  const query = "size=1&client-scheme=http&client-port=4002";
  const { lab, place, url, tls } = await startCluster(context, query, "open");
  const put = (...flags: readonly string[]) =>
    lab.run(QUORATE, ["ctl", `--discovery=${url}`, "--dial-timeout=30s", ...flags, "put", "k", "v"], {
      place,
    });
  expect(await put()).toMatchObject({ code: 1, output: containing("signed by an unknown CA") });
  expect(await put(...tls, ...PATIENT[3])).toMatchObject({ code: 0, output: "OK\n" });
});
