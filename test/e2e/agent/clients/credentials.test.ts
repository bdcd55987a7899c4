/** Real clients connect with the files and the variables of `quorate credentials`. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { findGrpcio, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type ClientVariables, Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

const grpcio = findGrpcio();

/** Gives the user "app" the keys that begin with `prefix`. */
async function enableUsers(cluster: Fleet, member: Host, prefix: string): Promise<void> {
  const lines = [
    "user add app:secret",
    "role add app",
    `role grant-permission app --prefix readwrite ${prefix}`,
    "user grant-role app app",
  ];
  for (const line of lines) await cluster.etcdctl(member, ...line.split(" "));
  await cluster.enableAuth(member);
}

test.for(selectPrograms("etcd 3.6", "etcd 3.5", "etcd 3.4", "etcd 3.7", "quorate node"))(
  "etcdctl, curl, etcd3 and grpcio use an application's certificate at %s, with and without users",
  async ([, found], context) => {
    const [lab, [[etcd, python]]] = openLab(context, requireBoth(requireBoth(found, grpcio), fleetsNeed));
    const cluster = await Fleet.open(lab, etcd, 1, { hasNamespaces: true });
    const { hub: place, domain } = cluster;
    const [member] = await cluster.found("infra1");
    const named = await cluster.issueCredentials("--name=app", "--dir=named");
    const nameless = await cluster.issueCredentials("--dir=nameless");
    const { ETCDCTL_ENDPOINTS: endpoint, ...files } = named;
    await eventually(
      "DNS lists the member",
      async () =>
        (await lab.ok("dig", ["+short", "SRV", `_etcd-client-ssl._tcp.${domain}`], { place })) || undefined,
    );
    const run = async (env: Record<string, string>, program: string, ...args: string[]): Promise<string> =>
      (await lab.run(program, args, { place, env })).output.trim();
    const putWithEach = async (key: string): Promise<string[]> => [
      await run(named, etcd.etcdctl, ...PATIENT[3], "put", key, "v"),
      await run(files, etcd.etcdctl, ...PATIENT[3], `--discovery-srv=${domain}`, "put", key, "v"),
      await run(
        files,
        etcd.etcdctl,
        ...PATIENT[3],
        `--discovery-srv=${domain}`,
        "--insecure-discovery=false",
        "put",
        key,
        "v",
      ),
      await run(named, process.execPath, join(import.meta.dirname, "put-program.ts"), key),
      await run(named, python, join(import.meta.dirname, "put.py"), key),
    ];
    const curl = (own: ClientVariables, ...args: string[]): Promise<string> =>
      run(
        {},
        "curl",
        "-sS",
        "--cacert",
        own.ETCDCTL_CACERT,
        "--cert",
        own.ETCDCTL_CERT,
        "--key",
        own.ETCDCTL_KEY,
        ...args,
      );
    const put = [`${endpoint}/v3/kv/put`, "-d", JSON.stringify({ key: btoa("app/a") })];
    const allMatch = (pattern: RegExp): unknown[] => Array(5).fill(expect.stringMatching(pattern));

    expect(await putWithEach("other")).toEqual(allMatch(/^OK$/m));
    expect(await curl(named, ...put)).toContain('"revision"');
    for (const port of [2380, 2384])
      expect(await curl(named, "-k", `https://10.0.1.1:${port}/version`)).toMatch(
        /^curl: \((?:16|35|52|55|56)\)/,
      );

    await enableUsers(cluster, member, "app/");
    expect(await putWithEach("app/a")).toEqual(allMatch(/^OK$/m));
    expect(await putWithEach("other")).toEqual(allMatch(/permission denied/));
    expect(await curl(named, ...put)).toContain("CommonName of client");
    // Without an Accept header, etcd takes the user from the certificate of its own gateway.
    for (const accept of ["Accept: */*", "Accept:"])
      expect(await curl(nameless, "-H", accept, ...put)).toMatch(/user name is empty|permission denied/);
    const login = await curl(
      nameless,
      `${endpoint}/v3/auth/authenticate`,
      "-d",
      '{"name":"app","password":"secret"}',
    );
    const { token } = JSON.parse(login) as { token: string };
    expect(await curl(nameless, "-H", `Authorization: ${token}`, ...put)).toContain('"revision"');
    expect(await curl(nameless, `${endpoint}/metrics`)).toContain("etcd_server_has_leader 1");
    expect(await cluster.succeed("ctl put other v")).toBe("OK");
    expect((await cluster.operate("ctl --user=app:secret put other v")).output).toContain(
      "permission denied",
    );
  },
);
