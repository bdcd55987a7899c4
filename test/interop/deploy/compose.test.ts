/** The files in deploy/container are valid for Docker, and their commands form a cluster. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { validate } from "dockerfile-utils";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { findProgram, quorateNode } from "../support/binaries.ts";
import { READY } from "../support/etcd.ts";
import { openLab } from "../support/lab.ts";
import { namespaces, openNamespace } from "../support/namespace.ts";
import { startContainer } from "./container.ts";
import { DEPLOY, deployed } from "./files.ts";

interface Service {
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly healthcheck?: { readonly test: readonly string[] };
}

const dockerfile = readFileSync(join(DEPLOY, "container/Dockerfile"), "utf8");
const compose = parse(readFileSync(join(DEPLOY, "container/compose.yaml"), "utf8"), { merge: true }) as {
  readonly services: Readonly<Record<string, Service>>;
};

/** Extracts a list such as `CMD ["serve"]` from the Dockerfile. */
function listOf(pattern: RegExp): readonly string[] {
  return JSON.parse(pattern.exec(dockerfile)?.[1] ?? "[]") as string[];
}

test("the Dockerfile has no mistakes", () => {
  expect(validate(dockerfile)).toEqual([]);
});

test("Docker Compose understands compose.yaml", async (context) => {
  const [lab, tool] = openLab(context, findProgram("docker-compose"));
  // Debian 12's docker-compose does not support a project name.
  const file = deployed(lab, "container/compose.yaml", { "name: quorate\n": "" });
  expect(await lab.ok(tool, ["--file", file, "config", "--quiet"])).toBe("");
});

test("compose.yaml brings three members together by a token", async (context) => {
  const [lab] = openLab(context, namespaces.type === "missing" ? namespaces : quorateNode);
  const services = Object.entries(compose.services).map(([name, service], i) => ({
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
    const { entrypoint, command = listOf(/^CMD (\[.*\])$/m), environment = {} } = service;
    // The service's own health check asks 127.0.0.1.
    const address = name === "discovery" ? "0.0.0.0" : service.address;
    return startContainer(lab, place, { name, entrypoint, args: command, env: environment, address });
  };
  const isHealthy = async (name: string, asked: readonly string[], env = {}): Promise<void> => {
    const [entry = "", ...args] = asked;
    const check = startContainer(lab, place, { name, entrypoint: [entry], args, env, address: "0.0.0.0" });
    expect(await check.ends()).toMatchObject({ code: 0 });
  };

  await start("discovery").says(/ready to serve discovery requests/);
  await isHealthy("discovery", listOf(/^HEALTHCHECK [^]*?CMD (\[.*\])$/m));
  expect(await start("token").ends()).toMatchObject({ code: 0 });
  const members = ["infra0", "infra1", "infra2"];
  await Promise.all(members.map((name) => start(name).says(READY)));
  await Promise.all(
    services
      .filter(({ name }) => members.includes(name))
      .map(async ({ name, address, healthcheck }) =>
        isHealthy(name, healthcheck?.test.slice(1) ?? [], { ETCDCTL_ENDPOINTS: `${address}:2379` }),
      ),
  );
});
