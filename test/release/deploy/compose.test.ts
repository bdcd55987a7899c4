/** The files in deploy/container are valid for Docker, and their commands form a cluster. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { validate } from "dockerfile-utils";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { findProgram, quorateNode } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { startContainer } from "./container.ts";
import { copyDeployFile, DEPLOY } from "./files.ts";

interface Service {
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly networks?: { readonly front?: { readonly ipv4_address: string } };
  readonly healthcheck?: { readonly test: readonly string[] };
}

const dockerfile = readFileSync(join(DEPLOY, "container/Dockerfile"), "utf8");

function readServices(file: string): readonly (readonly [string, Service])[] {
  const { services } = parse(readFileSync(join(DEPLOY, "container", file), "utf8"), { merge: true }) as {
    readonly services: Readonly<Record<string, Service>>;
  };
  return Object.entries(services);
}

/** Extracts a list such as `CMD ["serve"]` from the Dockerfile. */
function readDockerfileList(pattern: RegExp): readonly string[] {
  return JSON.parse(pattern.exec(dockerfile)?.[1] ?? "[]") as string[];
}

test("the Dockerfile passes the linter", () => {
  expect(validate(dockerfile)).toEqual([]);
});

test.for(["compose.yaml", "compose-ha.yaml"])("Docker Compose accepts %s", async (name, context) => {
  const [lab, tool] = openLab(context, findProgram("docker-compose"));
  // Debian 12's docker-compose does not support a project name.
  const file = copyDeployFile(lab, `container/${name}`, { "\nname: ": "\n# " });
  const env = { DISCOVERY_PEM: "/discovery.pem" };
  expect(await lab.ok(tool, ["--file", file, "config", "--quiet"], { env })).toBe("");
});

test.each(["compose.yaml", "compose-ha.yaml"])("every container of %s rotates its log", (file) => {
  for (const [, service] of readServices(file)) expect(service).toHaveProperty("logging.options.max-size");
});

test.each([
  ["compose.yaml", "discovery"],
  ["compose-ha.yaml", "front0"],
])("%s limits the kernel's buffers of %s", (file, name) => {
  expect(new Map(readServices(file)).get(name)).toHaveProperty("sysctls", [
    "net.ipv4.tcp_notsent_lowat=16384",
  ]);
});

test("compose.yaml forms a cluster of three members with a discovery token", async (context) => {
  const [lab] = openLab(context, namespaces.type === "missing" ? namespaces : quorateNode);
  const services = readServices("compose.yaml").map(([name, service], i) => ({
    ...service,
    name,
    address: `10.0.1.${10 + i}`,
  }));
  const place = await openNamespace(lab, {
    addresses: services.map(({ address }) => address),
    nameserver: "127.0.0.1",
    hosts: services.map(({ address, name }) => `${address} ${name}`),
  });
  const start = (name: string): ReturnType<typeof startContainer> => {
    const service = services.find((each) => each.name === name);
    if (service === undefined) throw new Error(`compose.yaml has no service ${name}`);
    const { entrypoint, command = readDockerfileList(/^CMD (\[.*\])$/m), environment = {} } = service;
    // The service's own health check asks 127.0.0.1.
    const address = name === "discovery" ? "0.0.0.0" : service.address;
    return startContainer(lab, place, { name, entrypoint, args: command, env: environment, address });
  };
  const isHealthy = async (name: string, healthCheck: readonly string[], env = {}): Promise<void> => {
    const [entry = "", ...args] = healthCheck;
    const check = startContainer(lab, place, { name, entrypoint: [entry], args, env, address: "0.0.0.0" });
    expect(await check.waitForExit()).toMatchObject({ code: 0 });
  };

  await start("discovery").waitForOutput(/ready to serve discovery requests/);
  await isHealthy("discovery", readDockerfileList(/^HEALTHCHECK [^]*?CMD (\[.*\])$/m));
  expect(await start("token").waitForExit()).toMatchObject({ code: 0 });
  const members = ["infra0", "infra1", "infra2"];
  await Promise.all(members.map((name) => start(name).waitForOutput(READY)));
  await Promise.all(
    services
      .filter(({ name }) => members.includes(name))
      .map(async ({ name, address, healthcheck }) =>
        isHealthy(name, healthcheck?.test.slice(1) ?? [], { ETCDCTL_ENDPOINTS: `${address}:2379` }),
      ),
  );
});

test("the front ends of compose-ha.yaml share one registry, at the addresses that HAProxy expects", async (context) => {
  const [lab] = openLab(context, namespaces.type === "missing" ? namespaces : quorateNode);
  const containers = readServices("compose-ha.yaml")
    .filter(([name]) => name !== "balancer")
    .map(([name, { command = [], environment = {}, networks }], i) => ({
      name,
      args: command,
      env: environment,
      address: networks?.front?.ipv4_address ?? `10.0.3.${10 + i}`,
    }));
  const place = await openNamespace(lab, {
    addresses: containers.map(({ address }) => address),
    nameserver: "127.0.0.1",
    hosts: containers.map(({ address, name }) => `${address} ${name}`),
  });
  for (const kind of ["store", "front"]) {
    const group = containers.filter(({ name }) => name.startsWith(kind));
    await Promise.all(group.map((each) => startContainer(lab, place, each).waitForOutput(/ready to serve/)));
  }

  const backends = [
    ...new Set(readFileSync(join(DEPLOY, "haproxy/discovery.cfg"), "utf8").match(/[\d.]+:8087/g)),
  ];
  expect(backends).toHaveLength(3);
  const get = (url: string): Promise<string> =>
    eventually(`${url} answers`, () => lab.ok("curl", ["-fsS", url], { place }));
  const { pathname } = new URL(await get(`${backends[0]}/new?size=5`));
  for (const backend of backends)
    expect(await get(`${backend}${pathname}/_config/size`)).toContain('"value":"5"');
});
