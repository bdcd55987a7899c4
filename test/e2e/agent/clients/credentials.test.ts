/** Real clients connect with the files and the variables of `quorate credentials`. */
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  etcd34,
  etcd35,
  etcd36,
  etcd37,
  findGrpcio,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { PATIENT, PATIENT_VARIABLES } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { kubernetes, startKubernetes } from "#test/support/lab/kubernetes.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { type IsolatedCluster, startIsolatedCluster } from "./isolated-cluster.ts";

type Variables = Record<`ETCDCTL_${"ENDPOINTS" | "CACERT" | "CERT" | "KEY"}`, string>;

const grpcio = findGrpcio();

async function issue({ ok }: IsolatedCluster, flags: string): Promise<Variables> {
  return JSON.parse(
    /^\{.*^\}/ms.exec(await ok(`credentials --format=json --wait=1m ${flags}`))?.[0] ?? "",
  ) as Variables;
}

/** Gives the user "app" the keys that begin with `prefix`. */
async function enableUsers({ ok }: IsolatedCluster, prefix: string): Promise<void> {
  const lines = [
    "user add root --no-password",
    "user add app:secret",
    "role add app",
    `role grant-permission app --prefix readwrite ${prefix}`,
    "user grant-role app app",
    "auth enable",
  ];
  for (const line of lines) await ok(`ctl ${line}`, PATIENT_VARIABLES);
}

test.for([
  ["etcd 3.4", etcd34],
  ["etcd 3.5", etcd35],
  ["etcd 3.6", etcd36],
  ["etcd 3.7", etcd37],
  ["quorate node", quorateNode],
] as const)(
  "etcdctl, curl, etcd3 and grpcio use an application's certificate at %s, with and without users",
  async ([, found], context) => {
    const [lab, [[etcd, python]]] = openLab(context, requireBoth(requireBoth(found, grpcio), namespaces));
    const cluster = await startIsolatedCluster(lab, etcd, 1);
    const { place, service, joinUrl } = cluster;
    const named = await issue(cluster, "--name=app --dir=named");
    const nameless = await issue(cluster, "--dir=nameless");
    const { ETCDCTL_ENDPOINTS: endpoint, ...files } = named;
    const domain = await service.fetchDomain(joinUrl);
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
    const curl = (own: Variables, ...args: string[]): Promise<string> =>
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

    await enableUsers(cluster, "app/");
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
    expect(await cluster.ok("ctl put other v", PATIENT_VARIABLES)).toBe("OK");
    expect((await cluster.run("ctl --user=app:secret put other v", PATIENT_VARIABLES)).output).toContain(
      "permission denied",
    );
  },
);

test("kube-apiserver uses an application's certificate, with and without users", async (context) => {
  const [lab, [[etcd, programs]]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, kubernetes), namespaces),
  );
  const cluster = await startIsolatedCluster(lab, etcd, 1);
  const variables = await issue(cluster, "--name=app --dir=app");
  const kubectl = await startKubernetes(
    lab,
    programs,
    cluster.place,
    [variables.ETCDCTL_ENDPOINTS],
    [
      `--etcd-cafile=${variables.ETCDCTL_CACERT}`,
      `--etcd-certfile=${variables.ETCDCTL_CERT}`,
      `--etcd-keyfile=${variables.ETCDCTL_KEY}`,
    ],
  );
  await kubectl("create", "namespace", "before");
  await enableUsers(cluster, "/registry/");
  await kubectl("create", "namespace", "after");
  expect(await cluster.ok("ctl get --prefix --keys-only /registry/namespaces/", PATIENT_VARIABLES)).toMatch(
    /after.*before/s,
  );
});
