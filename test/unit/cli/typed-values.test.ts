/** Tries every flag of every command with the accidents of typing, so a new flag is covered without a test of its own. */

import { expect, test } from "vitest";
import { ETCDCTL_DIALECT } from "#cli/ctl/command-line/etcdctl-dialect.ts";
import { LOCAL_SITE } from "#cli/doctor/files/launch.ts";
import { readNode } from "#cli/doctor/read-node.ts";
import { checkSpelling } from "#cli/support/misspelt-variables.ts";
import { findUnknownVariables } from "#cli/support/unknown-variables.ts";
import { ACCEPTED_FLAGS, readServeOptions } from "#discovery/config/serve-flags.ts";
import { ETCD_DIALECT } from "#etcd-core/config/etcd-dialect.ts";
import { isVerbatim } from "#lib/flags/check-text.ts";
import { type Flag, listFlagVariables, mergeFlagGroups } from "#lib/flags/flags.ts";
import { type Dialect, QUORATE_DIALECT, readCommandLine, withVariables } from "#lib/flags/parse.ts";
import { loadAllManuals } from "./support/all-manuals.ts";

interface Setting {
  readonly command: string;
  readonly name: string;
  readonly flag: Flag<unknown>;
  readonly dialect: Dialect;
}

const DIALECTS: Readonly<Record<string, Dialect>> = { node: ETCD_DIALECT, ctl: ETCDCTL_DIALECT };

const settings: readonly Setting[] = [...(await loadAllManuals())].flatMap(([command, { flags }]) => {
  const dialect = DIALECTS[command.split(" ")[1] ?? ""] ?? QUORATE_DIALECT;
  return Object.entries(mergeFlagGroups(flags)).map(([name, flag]) => ({ command, name, flag, dialect }));
});
const own = settings.filter(({ dialect }) => dialect === QUORATE_DIALECT);

/** Add a value here if a new flag accepts none of them. */
const SAMPLES = [
  "/srv/my data/a#1",
  "a.example.com",
  "http://10.0.0.1:2380",
  "https://a.example",
  "10.0.0.1:53",
  "10.0.0.1",
  "ops@example.com",
  "1",
  "1h",
  "true",
  "02:00-04:00",
  "conf",
  "0a1b",
  "/a/",
  "infra1",
  "StopGRPCServiceOnDefrag=true",
  "203.0.113.0/24",
];

const REJECTED = "rejected";

function attempt(read: () => unknown): unknown {
  try {
    return read();
  } catch {
    return REJECTED;
  }
}

function readFlag({ name, flag, dialect }: Setting, text: string): unknown {
  return attempt(() => readCommandLine({ [name]: flag }, [`--${name}=${text}`], dialect).given.get(name));
}

function readVariable({ name, flag, dialect }: Setting, text: string): unknown {
  const [variable = flag.fallbackVariable] = listFlagVariables(name, flag, dialect.variablePrefix);
  const environment = variable === undefined ? {} : { [variable]: text };
  return attempt(() => withVariables({ [name]: flag }, new Map(), environment, dialect).get(name));
}

function findSample({ flag }: Setting): string {
  const candidates = [...(flag.choices ?? []), flag.shown, ...SAMPLES];
  return candidates.find((text) => text !== "" && attempt(() => flag.parse(text)) !== REJECTED) ?? "";
}

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);
const listNames = (found: readonly Setting[]): string[] =>
  [...new Set(found.map(({ name }) => name))].toSorted();

test("every flag accepts an ordinary value, also with a space or # inside it", () => {
  expect(settings.length).toBeGreaterThan(1000);
  const rejected = settings.filter((setting) => {
    const sample = findSample(setting);
    return sample === "" || !isSame(readFlag(setting, sample), setting.flag.parse(sample));
  });
  expect(listNames(rejected)).toEqual([]);
});

test.for([" %", "% ", "%\r", "%\n", "\ufeff%", "%  # a comment", "%\t#comment"])(
  "every flag and variable reads %j like the clean value, or rejects it",
  (form) => {
    const misread = settings.filter((setting) => {
      const sample = findSample(setting);
      const expected = [REJECTED, undefined, setting.flag.parse(sample)];
      const values = [readFlag, readVariable].map((read) => read(setting, form.replace("%", sample)));
      return values.some((value) => !expected.some((each) => isSame(each, value)));
    });
    expect(listNames(misread.filter(({ flag }) => !isVerbatim(flag)))).toEqual([]);
  },
);

test.for(['"data"', "'data'", "~/data", "$HOME/data", `\${STATE_DIRECTORY}/data`])(
  "no flag for a file or a directory takes %j for its name, unless it begins with ./",
  (text) => {
    const paths = settings.filter(({ flag }) => /^(?:DIR|FILE)$/.test(flag.placeholder) && !isVerbatim(flag));
    expect(paths.length).toBeGreaterThan(100);
    expect(listNames(paths.filter((setting) => readFlag(setting, text) !== REJECTED))).toEqual([]);
    expect(listNames(paths.filter((setting) => readFlag(setting, `./${text}`) === REJECTED))).toEqual([]);
  },
);

test("every flag with a choice of words reads upper case like lower case, or leaves it to be rejected", () => {
  const misread = settings.filter((setting) =>
    setting.flag.choices?.some((word) => {
      const upper = word.toUpperCase();
      const expected = [REJECTED, upper, readFlag(setting, word)];
      return !expected.some((each) => isSame(each, readFlag(setting, upper)));
    }),
  );
  expect(listNames(misread)).toEqual([]);
});

test("passwords, commands, the prefixes of keys and the places of existing backups keep every character", () => {
  const text = " a #b\r";
  expect(listNames(settings.filter((setting) => readFlag(setting, text) === text))).toEqual([
    "auth-jwt-token",
    "backup-from",
    "delete-backups",
    "discovery-password",
    "exec",
    "from-cluster",
    "initial-cluster",
    "join-url",
    "log-rotation-config-json",
    "new-user-password",
    "password",
    "prefix",
    "store-password",
    "user",
  ]);
});

test("quorate's own commands only accept an empty value for a list, or where it has a meaning", () => {
  const accepted = own.filter(
    (setting) => setting.flag.type !== "[]string" && readFlag(setting, "") !== REJECTED,
  );
  // `restore` rejects an empty --prefix itself, with advice of its own.
  expect(listNames(accepted)).toEqual([
    "backup-from",
    "client-host",
    "client-scheme",
    "label",
    "name-server",
    "prefix",
    "srv-name",
  ]);
});

test("etcd's and etcdctl's flags accept an empty value wherever their parser does", () => {
  const others = settings.filter(({ dialect }) => dialect !== QUORATE_DIALECT);
  const differing = others.filter(
    (setting) =>
      !isSame(
        readFlag(setting, ""),
        attempt(() => setting.flag.parse("")),
      ),
  );
  expect(listNames(differing)).toEqual([]);
});

test("an empty variable is ignored, as in etcd, unless that would open the service or hide its registry", () => {
  const heeded = settings.filter((setting) => readVariable(setting, "") !== undefined);
  expect(heeded.map((setting) => [setting.command, setting.name, readVariable(setting, "")])).toEqual([
    ["quorate serve", "client-crl-file", REJECTED],
    ["quorate serve", "new-key", REJECTED],
    ["quorate serve", "private-metrics", REJECTED],
    ["quorate serve", "require-owner-key", REJECTED],
    ["quorate serve", "data-dir", REJECTED],
    ["quorate serve", "listen-dns", []],
  ]);
});

test.for<[string, string, string]>([
  ["QUORATE_NEW_KEY", "", "QUORATE_NEW_KEY must not be empty; give it a value, or remove it"],
  ["QUORATE_DATA_DIR", "/q\r", "Unix line endings, and rename the directory if it exists"],
  ["QUORATE_DATA_DIR", "/q # old", "the comment would be part of the value; put it on a line of its own"],
  ["QUORATE_ADMIN_KEY", "keys ", '"keys " for QUORATE_ADMIN_KEY: it begins or ends with white space'],
])("the error for %s=%j names the way out", ([variable, text, message]) => {
  expect(() => readServeOptions([], { [variable]: text })).toThrow(message);
});

test("a URL or a list may end with a line break, as in a Kubernetes Secret or a YAML block", () => {
  const lines = settings.filter(
    ({ name, command }) => command === "quorate node" && /^(?:discovery|listen-peer-urls)$/.test(name),
  );
  expect(lines.map((setting) => readVariable(setting, "http://10.0.0.1:2380\n"))).toEqual(
    lines.map(({ flag }) => flag.parse("http://10.0.0.1:2380")),
  );
  expect(readServeOptions([], { QUORATE_DNS_ZONE: "a.test, b.test\n" })?.dnsZones).toEqual([
    "a.test",
    "b.test",
  ]);
});

test("a variable in another letter case counts as misspelt, and is not passed over", () => {
  const environment = { quorate_new_key: "keys", QUORATE_Data_Dir: "data" };
  const unknown = findUnknownVariables(environment, [ACCEPTED_FLAGS]);
  expect(unknown).toEqual(Object.keys(environment));
  expect(() => checkSpelling(unknown, ["QUORATE_NEW_KEY"], environment)).toThrow(
    "did you mean QUORATE_NEW_KEY?",
  );
});

test("doctor reports a stray character, but does not claim that etcd would reject it", async () => {
  const { findings } = await readNode({
    program: "etcd",
    argv: ["--data-dir", "data\r"],
    environment: {},
    origin: "the command line",
    site: LOCAL_SITE,
    findings: [],
  });
  expect(findings).toMatchObject([
    { code: "value_overruns", fix: expect.stringContaining("etcd takes it literally") },
  ]);
});
