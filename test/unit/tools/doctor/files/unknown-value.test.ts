/** A value that doctor cannot know is reported as not checked, and causes no other finding. */
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Finding } from "#tools/doctor/finding.ts";
import { createFolderWith, examine, listCodes } from "../support.ts";

const check = (file: string, others: Record<string, string> = {}): Promise<readonly Finding[]> =>
  examine([join(createFolderWith({ file, ...others }), "file")]);

const compose = (service: string): string => `services: { a: { ports: ["2379:2379"], ${service} } }`;
const ETCD = "image: example.com/coreos/etcd:v3.5.16";
const pod = (container: string): string =>
  `kind: StatefulSet\nspec: { template: { spec: { containers: [{ ${container} }] } } }`;
const podWith = (from: string, flags = ""): string =>
  pod(`command: [etcd, --listen-peer-urls, "$(U)", ${flags}], env: [{ name: U, valueFrom: { ${from} } }]`);
const SECRET = "secretKeyRef: { name: s, key: k }";
const UNIT =
  "[Service]\\nEnvironmentFile=-/run/metadata\\nExecStart=etcd --listen-peer-urls=http://${IP}:2380";

test.each<[reason: string, file: string, others?: Record<string, string>]>([
  ["the entry point of the image example/etcd", compose("image: example/etcd, command: -name a -own-flag")],
  ["the image example/store", compose("image: example/store, environment: [ETCD_LISTEN_PEER_URLS=x]")],
  ["the image that is built", compose("image: etcd, build: .")],
  ["starts `/start.sh`", compose(`${ETCD}, entrypoint: /start.sh, environment: [ETCD_LISTEN_PEER_URLS=x]`)],
  ["the variable IP is not set", compose(`${ETCD}, command: "etcd --listen-peer-urls http://\${IP}:2380"`)],
  ["the variable URL is not set", compose(`${ETCD}, environment: ["ETCD_DISCOVERY=\${URL:?}"]`)],
  ["the variable ETCD_DISCOVERY is not set", compose(`${ETCD}, environment: [ETCD_DISCOVERY]`)],
  ["member.env does not exist", compose(`${ETCD}, env_file: member.env`)],
  ["`extends`", compose("extends: { file: other.yaml, service: b }")],
  ["file.override", compose(ETCD), { "file.override": "" }],
  ["/etc/etcd.yml, which is not visible", compose(`${ETCD}, command: etcd --config-file /etc/etcd.yml`)],
  ["U comes from metadata.annotations['u']", podWith(`fieldRef: { fieldPath: "metadata.annotations['u']" }`)],
  ["U comes from a secretKeyRef", podWith(SECRET)],
  ["U comes from a configMapKeyRef", podWith("configMapKeyRef: { name: c, key: k }")],
  ["variables from s", pod('command: [etcd, "--listen-peer-urls=$(U)"], envFrom: [secretRef: { name: s }]')],
  ["Kubernetes sets D_SERVICE_HOST", pod('command: [etcd, "--discovery=http://$(D_SERVICE_HOST)/t"]')],
  ["the shell expands ${HOSTNAME}", pod('command: [sh, -c, "exec etcd --name ${HOSTNAME}"]')],
  ["the shell expands ${HOSTNAME##*-}", pod('command: [sh, -c, "etcd --name e${HOSTNAME##*-}"]')],
  ["a shell script starts", pod('command: [sh, -c, "sleep 1; etcd --name a"]')],
  ["the shell expands $(hostname -s)", "[Service]\nExecStart=sh -c 'etcd --name $(hostname -s)'\n"],
  ["which a shell expands", "ETCD_LISTEN_PEER_URLS=http://$(hostname -i):2380\n"],
  ["reads /run/metadata", `#cloud-config\ncoreos: { units: [{ name: etcd.service, content: "${UNIT}" }] }`],
  ["fills in {{ url }}", "## template: jinja\n#cloud-config\ncoreos:\n  etcd2:\n    discovery: {{ url }}\n"],
])("doctor says only that it cannot know the settings: %s", async (reason, file, others) => {
  expect(await check(file, others)).toMatchObject([
    { code: "settings_not_visible", severity: "unchecked", what: expect.stringContaining(reason) },
  ]);
});

test.each([
  ["a misspelt flag", podWith(SECRET, "--nmae=a"), "flags_refused"],
  ["an invalid value", podWith(SECRET, "--election-timeout=soon"), "flags_refused"],
  [
    "a misspelt variable",
    compose(`${ETCD}, environment: ["ETCD_NAME=$N", "ETCD_DISCOVRY=$D"]`),
    "setting_unknown",
  ],
])("doctor still finds %s beside an unknown value", async (_title, file, code) => {
  expect(listCodes(await check(file))).toEqual([code, "settings_not_visible"]);
});

test("an unknown value that is not a setting leaves all checks in place", async () => {
  const file = compose('image: "coreos/etcd:${TAG}", environment: ["HTTP_PROXY=$P"], volumes: ["./$D:/d"]');
  const codes = listCodes(await check(file));
  expect(codes).toContain("advertised_not_served");
  expect(codes).not.toContain("settings_not_visible");
});
