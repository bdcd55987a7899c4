/** Each format yields the arguments and variables that the member would get. */
import { join } from "node:path";
import { expect, test } from "vitest";
import type { InspectedLaunch } from "#tools/doctor/files/launch.ts";
import { readLaunches } from "#tools/doctor/files/read-launches.ts";
import { isUnknown } from "#tools/doctor/files/unknown-value.ts";
import { createFolderWith } from "../support.ts";

/** Reads the first file. The folders `etc` and `lib` hold the installed units. */
function read(files: Readonly<Record<string, string>>): InspectedLaunch | undefined {
  const folder = createFolderWith(files);
  return readLaunches(join(folder, Object.keys(files)[0] ?? ""), { FROM_SHELL: "shell" }, [
    join(folder, "etc"),
    join(folder, "lib"),
  ])[0];
}

test("an environment file is read with its unit and the unit's drop-ins", () => {
  const launch = read({
    "default/etcd": "F=file\nETCD_OPTS=--x 'y z'\n",
    "lib/etcd.service":
      '[Service]\nEnvironmentFile=-@DIR@/default/%p\nEnvironment=A=unit F=unit B=unit "C=c c"\nExecStart=-etcd $ETCD_OPTS \\\n# comment\n ${C} --a=$A $NONE "" $$ %%\n',
    "lib/etcd.service.d/1.conf": "[Service]\nEnvironment=HIDDEN=1\n",
    "etc/etcd.service.d/1.conf": "[Service]\nEnvironment=B=1 D=1\n",
    "lib/etcd.service.d/2.conf": "[Service]\nEnvironment=B=2\n",
  });
  expect(launch?.argv).toEqual(["--x", "y z", "c c", "--a=$A", "", "$", "%"]);
  expect(launch?.environment).toEqual({ F: "file", B: "2", D: "1" });
});

test("a unit may start the member through a shell", () => {
  const unit =
    '[Service]\nEnvironment=N=a\nExecStart=bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd --name=\\"${N}\\" --x $N"\n';
  expect(read({ "etcd.service": unit })?.argv).toEqual(["--name=a", "--x", "a"]);
});

test("a compose file takes values from .env, env_file and the shell", () => {
  const launch = read({
    "compose.yaml": `services:
  a:
    image: example.com/coreos/etcd:v3.5.16
    command: --name "\${NAME}" --x=\${NONE:-$NAME} $$
    env_file: [member.env]
    environment: [B=inline=1, FROM_SHELL]
    volumes: ["/srv/etcd:/data:rw", "named:/data/wal"]
`,
    ".env": "NAME=n\n",
    "member.env": "A=file\nB=file\n",
  });
  expect(launch?.argv).toEqual(["--name", "n", "--x=n", "$"]);
  expect(launch?.environment).toEqual({ A: "file", B: "inline=1", FROM_SHELL: "shell" });
  expect(["/data/a", "/data/wal", "/database"].map((path) => launch?.site.localPath(path))).toEqual([
    "/srv/etcd/a",
    undefined,
    undefined,
  ]);
});

test("a manifest needs the ConfigMap that its settings come from", () => {
  const pod =
    "kind: Pod\nspec: { containers: [{ command: [etcd, --name=$(N)], envFrom: [configMapRef: { name: c }] }] }\n";
  expect(read({ pod })?.argv.map((word) => isUnknown(word))).toEqual([true]);
  expect(read({ pod: `${pod}---\nkind: ConfigMap\nmetadata: { name: c }\ndata: { N: a }\n` })?.argv).toEqual([
    "--name=a",
  ]);
});

test.each<[text: string, launch: Partial<InspectedLaunch>]>([
  [
    "coreos: { etcd2: { listen_peer_urls: 'http://$private_ipv4:2380' } }",
    { environment: { ETCD_LISTEN_PEER_URLS: "http://192.0.2.1:2380" } },
  ],
  [
    `write_files: [{ path: /etc/default/etcd, encoding: b64, content: ${btoa("ETCD_NAME=a")} }]`,
    { environment: { ETCD_NAME: "a" } },
  ],
  [
    'coreos: { units: [{ name: etcd.service, content: "[Service]\\nExecStart=/opt/etcd --name a" }] }',
    { argv: ["--name", "a"] },
  ],
  ["runcmd: [systemctl stop etcd, etcd --name a &]", { argv: ["--name", "a"] }],
])("doctor finds the member in a cloud-config with %s", (text, launch) => {
  expect(read({ data: `#cloud-config\n${text}\n` })).toMatchObject({
    ...launch,
    site: { network: "remote" },
    findings: [],
  });
  expect(read({ data: text })?.findings).toMatchObject([{ code: "header_missing" }]);
});
