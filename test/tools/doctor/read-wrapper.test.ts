/** Doctor finds the member behind `quorate join`. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { readSubject } from "#tools/doctor/subject.ts";

const TOKEN_URL = "https://discovery.example.com/TOKEN";
const URL = `${TOKEN_URL}#SECRET`;

test.each([
  [`quorate join --discovery ${URL} -- etcd`, {}],
  [`quorate join -- /opt/store --discovery ${URL}`, {}],
  [`quorate join --discovery ${URL} -- etcd --discovery http://other/token`, {}],
  ["/usr/bin/quorate join -- quorate node", { QUORATE_DISCOVERY: URL }],
])("doctor finds the member's settings in %s", (line, environment) => {
  for (const command of [`${line} --data-dir /d`.split(" "), ["sh", "-c", `exec ${line} --data-dir /d`]])
    expect(readSubject([], command, environment).nodes).toMatchObject([
      { config: { discovery: TOKEN_URL, dataDir: "/d" }, join: { hasJoinUrl: true }, findings: [] },
    ]);
});

test.each([
  ["-- etcd", "--discovery is missing"],
  [`--discovery ${URL} etcd`, "must end with `-- etcd`"],
  [`--discovery ${URL} --replace-afer 1m -- etcd`, "--replace-after"],
  [`--discovery ${URL} --dry-run -- etcd`, "does not start etcd"],
  [`--discovery ${URL} -- etcd --initial-cluster a=http://a:2380`, "multiple discovery"],
])("doctor reports quorate join %s as invalid", (line, problem) => {
  const [node] = readSubject([], `quorate join ${line}`.split(" "), {}).nodes;
  expect(node?.findings.find(({ code }) => code === "flags_refused")?.what).toContain(problem);
});

test("doctor finds the quorate join unit in deploy/cloud-init/user-data.yaml", () => {
  const file = join(import.meta.dirname, "../../../deploy/cloud-init/user-data.yaml");
  expect(readSubject([file], undefined, {}).nodes).toMatchObject([
    { launch: { joinArgv: expect.any(Array) as unknown }, config: { discovery: TOKEN_URL }, findings: [] },
  ]);
});
