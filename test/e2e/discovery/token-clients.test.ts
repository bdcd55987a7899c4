/** Proxies, `quorate ctl` and doctor use a token whose only founder has left, and whose address another cluster has taken. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { containing, runDoctor } from "#test/e2e/cli/doctor/examine.ts";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT, PROXY_READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const [OLD, NEW] = ["10.0.1.1", "10.0.1.2"];

test("proxies, ctl and doctor find a token's cluster after its founder has left, and avoid a stranger", async (context) => {
  const [lab, [, etcd]] = openLab(context, requireBoth(namespaces, etcd35));
  const place = await openNamespace(lab, { addresses: [OLD, NEW], nameserver: "127.0.0.1" });
  const serveFlags = ["--dns-name-server-address=127.0.0.1"];
  const service = await Quorate.start(lab, { place, dns: "127.0.0.1:53", flags: serveFlags });
  const start = async (name: string, host: string, clientPort: number, ...more: string[]) => {
    const flags = ["--strict-reconfig-check=false", ...more];
    const member = await startMember(lab, etcd, { name, host, clientPort, peerPort: 2380, place, flags });
    await waitUntilReady([member]);
    return member;
  };
  const etcdctl = (endpoint: string, ...args: string[]) =>
    lab.ok(etcd.etcdctl, [`--endpoints=${endpoint}`, ...PATIENT[3], ...args], { place });
  const put = (token: string) =>
    lab.run(QUORATE, ["ctl", ...PATIENT[3], `--discovery=${token}`, "put", "k", "v"], { place });
  const doctor = (...args: string[]) => runDoctor(lab, args, { place });
  const readStatus = async (token: string) =>
    JSON.parse(await service.curl(`${token}?status`)) as TokenStatus;
  const waitUntilSeen = (token: string) =>
    eventually("the service has seen only m2", async () => {
      const { observed, client_endpoints: endpoints } = observe(await readStatus(token));
      return (observed?.members.length === 1 && endpoints?.join() === `http://${NEW}:4001`) || undefined;
    });
  const startProxy = async (port: number, ...command: string[]) => {
    const url = `http://127.0.0.1:${port}`;
    const flags = [
      `--name=p${port}`,
      `--data-dir=${lab.dir}/p${port}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
    ];
    const peer = [
      `--listen-peer-urls=http://127.0.0.1:${port + 100}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:${port + 100}`,
    ];
    const program = lab.start(`proxy ${port}`, QUORATE, [...command, ...flags, ...peer], { place });
    await program.waitForOutput(PROXY_READY);
    await program.waitForOutput(/endpoints found/);
    await etcdctl(url, "put", `proxy/${port}`, "v");
    return program;
  };

  const url = await service.newToken("size=1");
  const founder = await start("m1", OLD, 4001, `--discovery=${url}`);
  const id = (await readStatus(url)).members[0]?.id ?? "";
  /** Registers the founder under its ID, so that another token stands for the same cluster. */
  const register = async (token: string, peerUrl = founder.peerUrl): Promise<string> => {
    await service.curl("-X", "PUT", "-d", `value=m1=${peerUrl}`, `${token}/${id}`);
    return token;
  };
  const blind = await register(await service.newToken("follow=false&size=1"));
  const firewalled = await register(
    await service.newToken("follow=false&size=1&client-port=4001"),
    `http://${OLD}:9`,
  );
  for (const token of [blind, firewalled]) expect(await put(token)).toMatchObject({ output: "OK\n" });
  expect(await doctor(blind)).toEqual({ client_srv_differs: containing("say http on port 2379, but") });
  const asProxy = ["node", "--proxy=on", `--discovery=${url}`];
  await (await startProxy(3000, ...asProxy)).stop();

  await etcdctl(founder.clientUrl, "member", "add", "m2", `--peer-urls=http://${NEW}:2380`);
  const list = `--initial-cluster=m1=${founder.peerUrl},m2=http://${NEW}:2380`;
  const heir = await start("m2", NEW, 4001, list, "--initial-cluster-state=existing");
  await eventually(
    "the service has seen m2",
    async () => observe(await readStatus(url)).client_endpoints?.[1],
  );
  await etcdctl(
    founder.clientUrl,
    "move-leader",
    /^(\w+), started, m2,/m.exec(await etcdctl(heir.clientUrl, "member", "list"))?.[1] ?? "",
  );
  await etcdctl(heir.clientUrl, "member", "remove", id);
  await founder.program.waitForExit();
  const stranger = await start("other", OLD, 2379, `--initial-cluster=other=${founder.peerUrl}`);
  const dnsToken = await service.newToken(`member=m2=${heir.peerUrl}`);
  // etcd's own v2 API has no status, like discovery.etcd.io.
  const foreign = `${stranger.clientUrl}/v2/keys/discovery`;
  await service.curl("-X", "PUT", "-d", "value=1", `${foreign}/_config/size`);
  await register(foreign);
  await Promise.all([url, dnsToken].map(waitUntilSeen));

  const v3 = [`--discovery-token=${url.slice(-32)}`, `--discovery-endpoints=${service.url}`];
  const commands = [
    // The first one has saved only the founder.
    asProxy,
    asProxy,
    ["node", `--discovery=${url}`],
    ["node", ...v3],
    ["node", "--proxy=on", `--discovery=${dnsToken}`],
    ["join", "--", etcd.etcd, "--discovery-fallback=proxy", `--discovery=${url}`],
    ["join", "--", etcd.etcd, "--proxy=on", `--discovery=${dnsToken}`],
  ];
  await Promise.all(commands.map(async (command, at) => (await startProxy(3000 + at, ...command)).stop()));
  for (const token of [url, dnsToken]) expect(await put(token)).toMatchObject({ output: "OK\n" });
  for (const token of [blind, foreign]) {
    const { code, output } = await put(token);
    expect(output).toMatch(
      /2380 is the only member of cluster .*2379: .*belongs to cluster .*\nhint: .*--endpoints/,
    );
    expect([code, output.includes("quorate token sync")]).toEqual([1, token === blind]);
  }
  expect(await etcdctl(stranger.clientUrl, "get", "--prefix", "")).toBe("");
  expect((await etcdctl(heir.clientUrl, "get", "--prefix", "proxy/")).match(/proxy/g)).toHaveLength(
    commands.length,
  );

  expect(await doctor(url)).toEqual({});
  expect(Object.keys(await doctor(await service.fetchDomain(url)))).toEqual(["srv_outdated"]);
  const stray = { client_srv_other_cluster: containing(`http://${OLD}:2379 belongs to cluster`) };
  expect(await doctor(blind)).toMatchObject(stray);
  const folder = mkdtempSync(join(lab.dir, "proxy"));
  const examineProxy = (token: string) => {
    const settings = `ETCD_PROXY=on\nETCD_DISCOVERY=${token}\nETCD_DATA_DIR=${folder}/data\nETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:3999\n`;
    writeFileSync(`${folder}/node.env`, settings);
    return doctor(`${folder}/node.env`);
  };
  expect(await examineProxy(url)).toEqual({});
  expect(await examineProxy(blind)).toMatchObject(stray);
});
