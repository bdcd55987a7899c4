/** Kubernetes creates the intended pods from deploy/kubernetes, and the member pods form a cluster. */
import { readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { kubernetes, startKubernetes } from "#test/support/lab/kubernetes.ts";
import { type Finished, openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { findSessions } from "#test/support/lab/typed.ts";
import { typeStrictly } from "#test/support/lab/typist.ts";
import { startContainer } from "./container.ts";
import { DEPLOY, MEMBERS } from "./files.ts";

const CURL_HTTP_ERROR = 22;

interface PodContainer {
  readonly command?: readonly string[];
  readonly args: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
  }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

interface Probe {
  readonly httpGet?: { readonly path: string; readonly port: string };
  readonly tcpSocket?: { readonly port: string };
}

interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly spec: {
    readonly template: {
      readonly spec: {
        readonly initContainers: readonly PodContainer[];
        readonly containers: readonly PodContainer[];
      };
    };
  };
}

function readManifests(file: string): readonly Manifest[] {
  const text = readFileSync(join(DEPLOY, "kubernetes", file), "utf8");
  return parseAllDocuments(text).map((document) => document.toJS() as Manifest);
}

/** The fields of a pod that the tests read. */
interface Pod {
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly hostname: string;
    readonly subdomain: string;
    readonly securityContext: { readonly runAsUser: number; readonly runAsGroup: number };
    readonly volumes: readonly { readonly persistentVolumeClaim?: { readonly claimName: string } }[];
  };
}

test("Kubernetes accepts the manifests under strict validation, and creates the intended pods, also after a recovery of its store", async (context) => {
  const needed = namespaces.type === "missing" ? namespaces : requireBoth(quorateNode, kubernetes);
  const [lab, [node, programs]] = openLab(context, needed);
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const joinUrl = await (await Quorate.start(lab, { place })).newSignedToken(2);
  const agent = { ...node, command: ["join", "--", "quorate", "node"], hasAgent: true };
  const options = { place, flags: ["--discovery", joinUrl] };
  const store = await startMember(lab, agent, {
    ...options,
    name: "store",
    clientPort: 2379,
    peerPort: 2380,
  });
  const other = await startMember(lab, agent, { ...options, name: "other" });
  await store.program.waitForOutput(READY);
  const kubectl = await startKubernetes(lab, programs, place, [store.clientUrl]);

  const applied = await kubectl("apply", "--validate=strict", "-f", join(DEPLOY, "kubernetes"));
  // Any other line would be a warning.
  expect(applied.split("\n").map((line) => line.replace(/^\S+ created$/, "created"))).toEqual(
    Array.from({ length: 8 }, () => "created"),
  );

  const pods = await eventually(
    "there are four pods",
    async () => {
      const { items } = JSON.parse(await kubectl("get", "pods", "-o", "json")) as { items: readonly Pod[] };
      return items.length === 4 ? items : undefined;
    },
    SLOW_POLL_MS,
  );
  const [, user] = /^USER (\S+)$/m.exec(readFileSync(join(DEPLOY, "container/Dockerfile"), "utf8")) ?? [];
  const made = pods.map(({ metadata: { name }, spec }) => ({
    name,
    // The name in the DNS, which members advertise.
    host: `${spec.hostname}.${spec.subdomain}`,
    user: `${spec.securityContext.runAsUser}:${spec.securityContext.runAsGroup}`,
    claims: spec.volumes.flatMap(({ persistentVolumeClaim: claim }) => claim?.claimName ?? []),
  }));
  const members = [0, 1, 2].map((i) => [`etcd-${i}`, `etcd-${i}.etcd`]);
  expect(made).toEqual(
    [...members, ["quorate-discovery-0", "quorate-discovery-0.quorate-discovery"]].map(([name, host]) => ({
      name,
      host,
      user,
      claims: [`data-${name}`],
    })),
  );

  const flags = ["--load-restrictor", "LoadRestrictionsNone"];
  const withTls = await kubectl("kustomize", ...flags, join(DEPLOY, "kubernetes/tls"));
  writeFileSync(join(lab.dir, "tls.yaml"), withTls);
  await kubectl("apply", "--validate=strict", "-f", join(lab.dir, "tls.yaml"));
  const records = await kubectl("get", "service", "etcd", "-o", "jsonpath={.spec.ports[*].name}");
  expect(records).toBe("etcd-server-ssl etcd-client-ssl");

  symlinkSync(DEPLOY, join(lab.dir, "deploy"));
  const PATH = [join(DEPLOY, "../bin"), dirname(programs.kubectl), process.env["PATH"]].join(":");
  const shell = new Shell(lab, place, { PATH, KUBECONFIG: join(lab.dir, "admin.conf") });
  for (const { text } of findSessions("kubernetes")) expect(await typeStrictly(shell, text)).toBeUndefined();

  // The API server and the controllers keep running. The pods below appear only if their watches survive.
  await other.program.stop("SIGKILL");
  await lab.ok(QUORATE, ["recover", "--join-url", joinUrl, "--yes", "--gone=other"], { place });
  await eventually(
    "the API server's cache has the new revisions",
    async () =>
      /"resourceVersion":"2\d{12}"/.exec(
        await kubectl("get", "--raw", "/api/v1/pods?resourceVersion=0"),
      )?.[0],
    SLOW_POLL_MS,
  );

  const ha = join(lab.dir, "ha.yaml");
  writeFileSync(ha, await kubectl("kustomize", ...flags, join(DEPLOY, "kubernetes/ha")));
  await kubectl("create", "namespace", "ha");
  expect(await kubectl("apply", "-n", "ha", "--validate=strict", "-f", ha)).toMatch(
    /^(?:\S+ created\n?){9}$/,
  );
  await eventually("three front ends may reach the store", async () => {
    const names = await kubectl("get", "pods", "-n", "ha", "-l", "etcd-client=true", "-o", "name");
    return names.split("\n").length === 3 || undefined;
  });
});

/** Computes a container's variables, and expands `$(NAME)` in them and in its arguments, as Kubernetes does. */
function resolveContainer(
  container: PodContainer,
  fields: Readonly<Record<string, string>>,
): {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
} {
  const env: Record<string, string> = {};
  const fill = (text: string): string =>
    text.replaceAll(/\$\((\w+)\)/g, (as, name: string) => env[name] ?? as);
  for (const { name, value, valueFrom } of container.env ?? [])
    env[name] = valueFrom === undefined ? fill(value ?? "") : (fields[valueFrom.fieldRef.fieldPath] ?? "");
  return { args: container.args.map(fill), env };
}

test("the pods wait for each other's DNS records, form a cluster, and serve a front end", async (context) => {
  const [lab] = openLab(context, namespaces.type === "missing" ? namespaces : quorateNode);
  const set = readManifests("cluster.yaml").find(({ kind }) => kind === "StatefulSet");
  const { initContainers = [], containers = [] } = set?.spec.template.spec ?? {};
  const [waiting] = initContainers;
  const [member] = containers;
  if (waiting === undefined || member === undefined) throw new Error("a container is missing");

  const place = await openNamespace(lab, {
    addresses: MEMBERS,
    nameserver: "127.0.0.1",
    // A pod resolves these short names with its search domains.
    hosts: MEMBERS.map((address, i) => `${address} etcd-${i}.etcd`),
  });
  // The service stands in for the cluster's DNS, with the same names that a headless service gets.
  const flags = ["--dns-allow-domain", "cluster.local"];
  const dns = await Quorate.start(lab, { place, port: 8087, dns: "127.0.0.1:53", flags });
  const pods = MEMBERS.map((address, i) => {
    const name = `etcd-${i}`;
    const fields = { "metadata.name": name, "metadata.namespace": "default" };
    return {
      address,
      name,
      start: (container: PodContainer) =>
        startContainer(lab, place, {
          name,
          address,
          entrypoint: container.command,
          ...resolveContainer(container, fields),
        }),
    };
  });

  const before = pods.map(({ start }) => start(waiting));
  await Promise.all(before.map(async (program) => program.waitForOutput(/^0 of 3 members found in DNS$/m)));
  const listed = pods.map(({ name, address }) => `member=${name}=http://${address}:2380`).join("&");
  await dns.newToken(`size=3&domain=etcd.default.svc.cluster.local&${listed}`);
  for (const program of before) expect(await program.waitForExit()).toEqual({ code: 0, signal: null });

  const running = pods.map(({ start }) => start(member));
  await Promise.all(running.map(async (program) => program.waitForOutput(READY)));
  const expectProbesToPass = async (container: PodContainer): Promise<void> => {
    for (const probe of [container.startupProbe, container.livenessProbe, container.readinessProbe]) {
      const { path = "", port } = probe?.httpGet ?? {};
      const number = container.ports?.find(({ name }) => name === port)?.containerPort;
      await eventually(`${path} is well`, () =>
        lab.ok("curl", ["-sS", "--fail-with-body", `http://${MEMBERS[0]}:${number}${path}`], { place }),
      );
    }
  };
  await expectProbesToPass(member);

  const deployment = readManifests("ha/front-ends.yaml").find(({ kind }) => kind === "Deployment");
  const [frontEnd] = deployment?.spec.template.spec.containers ?? [];
  if (frontEnd === undefined) throw new Error("the front end's container is missing");
  pods[0]?.start(frontEnd);
  await expectProbesToPass(frontEnd);

  // A member that restarts on its volume does not wait for the others.
  await running[0]?.stop("SIGKILL");
  await dns.program.stop("SIGKILL");
  const [first] = pods;
  expect(await first?.start(waiting).waitForExit()).toEqual({ code: 0, signal: null });
});

test("a pod that has lost its volume replaces its former member", async (context) => {
  const [lab, [{ kubectl }]] = openLab(context, requireBoth(kubernetes, namespaces));
  const overlay = ["--load-restrictor=LoadRestrictionsNone", join(DEPLOY, "kubernetes/replace")];
  const manifests = parseAllDocuments(await lab.ok(kubectl, ["kustomize", ...overlay])).map(
    (each) => each.toJS() as Manifest,
  );
  const [member] = manifests.find(({ kind }) => kind === "StatefulSet")?.spec.template.spec.containers ?? [];
  if (member === undefined) throw new Error("the container is missing");
  const hosts = MEMBERS.map((address, i) => `${address} etcd-${i}.etcd.default.svc.cluster.local`);
  const place = await openNamespace(lab, { addresses: MEMBERS, nameserver: "127.0.0.1", hosts });
  const service = await Quorate.start(lab, { place });
  const secret = { QUORATE_JOIN_URL: await service.newSignedToken(), ETCD_REPLACE_AFTER: "1s" };
  const start = (i: number): Program => {
    const name = `etcd-${i}`;
    const { args, env } = resolveContainer(member, {
      "metadata.name": name,
      "metadata.namespace": "default",
    });
    return startContainer(lab, place, { name, address: MEMBERS[i] ?? "", args, env: { ...env, ...secret } });
  };
  const probeReadiness = (i: number): Promise<Finished> => {
    const { path = "", port } = member.readinessProbe?.httpGet ?? {};
    const number = member.ports?.find(({ name }) => name === port)?.containerPort;
    return lab.run("curl", ["-sS", "--fail-with-body", `http://${MEMBERS[i]}:${number}${path}`], { place });
  };
  const first = start(0);
  // Its member cannot run yet, and Kubernetes must not restart the pod for that.
  await first.waitForOutput(/the agent's port is open/);
  for (const probe of [member.startupProbe, member.livenessProbe]) {
    const port = member.ports?.find(({ name }) => name === probe?.tcpSocket?.port)?.containerPort;
    await lab.ok("bash", ["-c", `: < /dev/tcp/${MEMBERS[0]}/${port}`], { place });
  }
  expect(await probeReadiness(0)).toMatchObject({ code: CURL_HTTP_ERROR });
  const pods = [first, start(1), start(2)];
  await Promise.all(pods.map((pod) => pod.waitForOutput(READY)));
  expect(first.output).not.toContain("rejected a connection to the agent's port");
  await pods[2]?.stop();
  rmSync(join(lab.dir, "etcd-2"), { recursive: true });
  const replacement = start(2);
  await replacement.waitForOutput(/promoted the learner/);
  await expect.poll(() => probeReadiness(2), { interval: 500 }).toMatchObject({ code: 0 });
  // curl may notice the closed connection before it reads the alert, so the reason comes from the member.
  await expect(service.curl("--insecure", `https://${MEMBERS[2]}:2379/readyz`)).rejects.toThrow("curl: (");
  await replacement.waitForOutput(/rejected connection.*certificate/);
});
