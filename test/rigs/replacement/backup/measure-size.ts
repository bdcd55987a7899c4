/** Measures how large a full backup of a real kube-apiserver's objects is. */
import { randomBytes } from "node:crypto";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { kubernetes, startKubernetes } from "#test/support/lab/kubernetes.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { type Programs, printRow } from "./busy-cluster.ts";

const APPLICATIONS = 200;
/** One kubectl creates this many, so that it ends in time on a busy machine. */
const BATCH = 25;
const REPLICAS = 5;
/** About the size of a TLS key with its certificate. Random bytes do not compress. */
const SECRET_BYTES = 2000;

export async function measureSize(lab: Lab, { kind, quorate }: Programs): Promise<void> {
  if (kubernetes.type === "missing") throw new Error(kubernetes.reason);
  const fleet = await Fleet.open(lab, kind, 1, { hasNamespaces: true, tls: "none", quorate });
  const [host] = await fleet.found({ env: fleet.backupEnv });
  const kubectl = await startKubernetes(lab, kubernetes.value, fleet.hub, [host.clientUrl]);
  const file = join(lab.dir, "applications.json");
  for (let first = 0; first < APPLICATIONS; first += BATCH) {
    const items = Array.from({ length: BATCH }, (_, at) => buildApplication(`app-${first + at}`)).flat();
    writeFileSync(file, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    await kubectl("apply", "--filename", file);
  }
  const countKeys = async (prefix: string): Promise<number> => {
    const json = await fleet.etcdctl(host, "get", "--prefix", prefix, "--limit=1", "--write-out=json");
    return (JSON.parse(json) as { count?: number }).count ?? 0;
  };
  const hasPods = async (): Promise<true | undefined> =>
    (await countKeys("/registry/pods/")) === APPLICATIONS * REPLICAS || undefined;
  await eventually("all pods exist", hasPods, SLOW_POLL_MS, LONG_WAIT_TIMEOUT_MS);
  printRow("objects of a kube-apiserver", await countKeys("/registry/"), "", 0);

  /** Returns the database's revision. */
  const report = async (database: string): Promise<number> => {
    const json = await fleet.etcdctl(host, "endpoint", "status", "--write-out=json");
    const [{ Status: status }] = JSON.parse(json) as [
      { Status: { dbSize: number; header: { revision: number } } },
    ];
    await fleet.succeed("backup now");
    const names = readdirSync(fleet.backups).filter((name) => name.endsWith(".backup"));
    const { size } = statSync(join(fleet.backups, names.toSorted().at(-1) ?? ""));
    printRow(database, status.dbSize / 2 ** 20, "MiB");
    printRow("its full backup, against the database", size / status.dbSize, "x", 2);
    return status.header.revision;
  };
  const revision = await report("the database with its history");
  // Old versions and free pages compress best, so a database without them is the harder case.
  await fleet.etcdctl(host, "compact", "--physical", String(revision));
  await fleet.etcdctl(host, "defrag");
  await report("the database after a compaction and a defragmentation");
}

/** Returns the objects of a typical application. The controllers add a replica set, pods and events. */
function buildApplication(name: string): readonly object[] {
  const labels = {
    "app.kubernetes.io/name": name,
    "app.kubernetes.io/version": randomBytes(4).toString("hex"),
  };
  const metadata = { name, labels };
  const container = {
    name,
    image: `registry.example.com/${name}@sha256:${randomBytes(32).toString("hex")}`,
    ports: [{ name: "http", containerPort: 8080 }],
    envFrom: [{ configMapRef: { name } }, { secretRef: { name } }],
    resources: { requests: { cpu: "100m", memory: "128Mi" }, limits: { memory: "256Mi" } },
    readinessProbe: { httpGet: { path: "/readyz", port: "http" } },
  };
  const template = { metadata: { labels }, spec: { containers: [container] } };
  const settings = { DATABASE_URL: `postgres://db.example.com/${name}`, LOG_LEVEL: "info" };
  return [
    { apiVersion: "v1", kind: "ConfigMap", metadata, data: settings },
    {
      apiVersion: "v1",
      kind: "Secret",
      metadata,
      data: { KEY: randomBytes(SECRET_BYTES).toString("base64") },
    },
    { apiVersion: "v1", kind: "Service", metadata, spec: { selector: labels, ports: [{ port: 8080 }] } },
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata,
      spec: { replicas: REPLICAS, selector: { matchLabels: labels }, template },
    },
  ];
}
