/** `serve` and `registry backup` stop at a misspelt variable, and run with everything else that an environment has. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { listFlagVariables, mergeFlagGroups } from "#lib/flags/flags.ts";
import { createFolderWith } from "../doctor/support.ts";
import { loadAllManuals } from "../support/all-manuals.ts";
import { quorate } from "../support/command.ts";

type Variables = Readonly<Record<string, string>>;

const manuals = await loadAllManuals();

/** Runs the service, and stops it if it gets ready. */
function serve(env: Variables, ...flags: string[]) {
  return quorate(["serve", "--listen-http=http://127.0.0.1:0", "--listen-dns=", ...flags], {
    env,
    onStderr(text, child) {
      if (text.includes("ready to serve discovery requests") && !child.killed) child.kill();
    },
  });
}

function listVariables(command: string): string[] {
  const { flags = {} } = manuals.get(command) ?? {};
  return Object.entries(mergeFlagGroups(flags)).flatMap(([name, flag]) => listFlagVariables(name, flag));
}

/** Sets every variable of the other commands, and the links to some Kubernetes Services. */
function buildCrowdedEnvironment(command: string): Variables {
  const own = listVariables(command);
  const others = [...manuals.keys()]
    .filter((name) => !/^quorate (?:ctl|node)\b/.test(name))
    .flatMap(listVariables)
    .filter((name) => name.startsWith("QUORATE_") && !own.includes(name));
  const links = ["QUORATE", "QUORATE_DNS", "QUORATE_STORE", "QUORATE_DISCOVERY"].flatMap((service) => [
    [`${service}_SERVICE_HOST`, "10.96.0.7"] as const,
    [`${service}_PORT`, "tcp://10.96.0.7:8087"] as const,
  ]);
  return Object.fromEntries([...others.map((name) => [name, "1"] as const), ...links]);
}

test("serve and registry backup stop at a misspelt data directory, and write nothing", async () => {
  const folder = createFolderWith();
  const env = { QUORATE_DATA: folder };
  const stderr =
    "quorate: unknown variable QUORATE_DATA; did you mean QUORATE_DATA_DIR? Rename it, or remove it\n";
  expect(await serve(env)).toMatchObject({ code: 2, stderr });
  const backup = await quorate(["registry", "backup", join(folder, "backup.db")], { env });
  expect(backup).toMatchObject({ code: 2, stderr });
  expect(readdirSync(folder)).toEqual([]);
});

test("a default of --public does not hide a misspelt variable", async () => {
  const flags = ["--public=d.example.com", `--data-dir=${createFolderWith()}`];
  expect(await serve({ QUORATE_CLUSTER_TLL: "8760h" }, ...flags)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("did you mean QUORATE_CLUSTER_TTL?"),
  });
});

test("registry backup stops at a misspelt secret instead of saving an unencrypted backup", async () => {
  const env = { QUORATE_SECRT: "a".repeat(64) };
  const { code, stderr } = await quorate(["registry", "backup", `--to=${createFolderWith()}`], { env });
  expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining("mean QUORATE_SECRET?") });
  expect(stderr).not.toContain(env.QUORATE_SECRT);
});

test("both commands run beside the variables of all other commands and of Kubernetes, and warn about a stranger", async () => {
  const folder = createFolderWith();
  const more = { QUORATE_DATA_DIR: join(folder, "data"), QUORATE_COLOUR: "blue" };
  const served = await serve({ ...buildCrowdedEnvironment("quorate serve"), ...more });
  const env = { ...buildCrowdedEnvironment("quorate registry backup"), ...more };
  const saved = await quorate(["registry", "backup", join(folder, "backup.db")], { env });
  for (const { code, stderr } of [served, saved]) {
    expect(stderr.match(/(?<=unknown variable )\w+/g)).toEqual(["QUORATE_COLOUR"]);
    expect(code).toBe(0);
  }
});

test.for(["serve --help", "registry backup --help", "docs host/lan"])(
  "quorate %s works despite a misspelt variable",
  async (line) => {
    expect(await quorate(line.split(" "), { env: { QUORATE_DATA: "a" } })).toMatchObject({ code: 0 });
  },
);
