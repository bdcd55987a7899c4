/** Doctor's arguments are classified by their form. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readSubject, type Subject } from "#cli/doctor/subject.ts";

const NOTHING: Subject = { tokenUrls: [], domains: [], endpoints: [], dataDirs: [], nodes: [], services: [] };

test.each<[thing: string, what: Partial<Subject>]>([
  ["http://10.0.1.5:8087/d1f3", { tokenUrls: ["http://10.0.1.5:8087/d1f3"] }],
  ["https://d.example.com/v2/keys/discovery/x", { tokenUrls: ["https://d.example.com/v2/keys/discovery/x"] }],
  ["example.com", { domains: ["example.com"] }],
  [
    "https://10.0.1.11:2379/,10.0.1.12:2379",
    { endpoints: ["https://10.0.1.11:2379", "http://10.0.1.12:2379"] },
  ],
  ["10.0.1.11", { endpoints: ["http://10.0.1.11:2379"] }],
  ["[::1]:2379", { endpoints: ["http://[::1]:2379"] }],
  [tmpdir(), { dataDirs: [tmpdir()] }],
])("doctor classifies the argument %s", async (thing, what) => {
  expect(await readSubject([thing], undefined, { ETCD_NAME: "of this shell" })).toEqual({
    ...NOTHING,
    ...what,
  });
});

test("a missing file is not taken for a domain", async () => {
  await expect(readSubject(["etcd.conf.yml"], undefined, {})).rejects.toThrow("does not exist");
});

test("without arguments, doctor uses ETCD_ variables or the default endpoint", async () => {
  expect((await readSubject([], undefined, {})).endpoints).toEqual(["http://127.0.0.1:2379"]);
  expect(await readSubject([], undefined, { ETCD_NAME: "infra1" })).toMatchObject({
    endpoints: [],
    nodes: [{ config: { name: "infra1" } }],
  });
});

test("doctor reads a node from a command line, a YAML file or an environment file", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-subject-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const nodes = [
    await readSubject([], ["/usr/bin/etcd", "--name", "infra1"], {}),
    await readSubject([], ["quorate", "node", "--name=infra1"], {}),
    await readSubject([file("etcd.yml", "name: infra1\n")], undefined, {}),
    await readSubject(
      [file("etcd", '# of a package\nETCD_NAME="infra1"\nexport ETCD_ELECTION_TIMEOUT=1000\n')],
      undefined,
      {},
    ),
  ];
  for (const subject of nodes)
    expect(subject).toMatchObject({ ...NOTHING, nodes: [{ config: { name: "infra1" } }] });
  expect((await readSubject([], ["etcd", "--nmae", "x"], {})).nodes[0]?.findings[0]?.what).toContain("-nmae");
});

test("doctor rejects an argument of unknown form", async () => {
  await expect(readSubject(["infra1"], undefined, {})).rejects.toThrow(
    /"infra1" is not a discovery URL, domain, endpoint/,
  );
});

test.each<[environment: Record<string, string>, endpoints: string[]]>([
  [{ ETCDCTL_ENDPOINTS: "a:1, https://b:2/" }, ["http://a:1", "https://b:2"]],
  [{ ETCDCTL_ENDPOINTS: "a:1", ETCDCTL_CACERT: "ca.pem" }, ["https://a:1"]],
  [{ ETCDCTL_ENDPOINTS: "a:1", ETCD_DISCOVERY: "http://127.0.0.1:8087/d1f3" }, ["http://a:1"]],
])("without arguments, doctor uses the endpoints in %j", async (environment, endpoints) => {
  expect(await readSubject([], undefined, environment)).toEqual({ ...NOTHING, endpoints });
  expect((await readSubject(["c:3"], undefined, environment)).endpoints).toEqual(["http://c:3"]);
});

test("doctor names ETCDCTL_ENDPOINTS if it cannot use the value", async () => {
  await expect(readSubject([], undefined, { ETCDCTL_ENDPOINTS: "infra1" })).rejects.toThrow(
    '"infra1" in ETCDCTL_ENDPOINTS',
  );
});
