import { execFileSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { formatEnvironment } from "#cli/support/environment-format.ts";

const plain = {
  ETCD_NAME: "infra0",
  ETCD_INITIAL_CLUSTER: "infra0=http://[fd00::1]:2380,infra1=http://b.example.com:2380",
};
/** The worst possible names and URLs without white space. */
const hostile = {
  ETCD_NAME: "a$HOME`id`\"'\\;&|<>*?~#()!é",
  ETCD_INITIAL_CLUSTER_TOKEN: "http://d/t?x=1&y=2",
};

test("plain values are not quoted in any output format", () => {
  expect(formatEnvironment(plain, "env")).toBe(
    "ETCD_NAME=infra0\nETCD_INITIAL_CLUSTER=infra0=http://[fd00::1]:2380,infra1=http://b.example.com:2380\n",
  );
  expect(formatEnvironment(plain, "export")).toMatch(
    /^export ETCD_NAME=infra0\nexport ETCD_INITIAL_CLUSTER=infra0=/,
  );
  expect(formatEnvironment(plain, "flags")).toMatch(/^--name=infra0\n--initial-cluster=infra0=/);
  expect(JSON.parse(formatEnvironment(plain, "json"))).toEqual(plain);
});

const sh = (script: string, ...args: string[]): string =>
  execFileSync("sh", ["-c", script, "sh", ...args]).toString();
const show = 'printf "%s\\n" "$ETCD_NAME" "$ETCD_INITIAL_CLUSTER_TOKEN"';
const expected = `${hostile.ETCD_NAME}\n${hostile.ETCD_INITIAL_CLUSTER_TOKEN}\n`;

describe("a shell reads the output back unchanged", () => {
  test("with eval of the export format, despite special characters", () => {
    expect(sh(`eval "$1"; sh -c '${show}'`, formatEnvironment(hostile, "export"))).toBe(expected);
  });

  test("with eval of the env format under set -a, despite special characters", () => {
    expect(sh(`set -a; eval "$1"; sh -c '${show}'`, formatEnvironment(hostile, "env"))).toBe(expected);
  });

  test("with eval of the flags format, despite special characters", () => {
    const script = 'eval "set -- $(echo "$1" | tr "\\n" " ")"; printf "%s\\n" "$@"';
    expect(sh(script, formatEnvironment({ ETCD_NAME: "a$HOME&`id`" }, "flags"))).toBe("--name=a$HOME&`id`\n");
  });

  test("with env $(…) of plain values", () => {
    const script = `env $1 sh -c 'printf "%s\\n" "$ETCD_NAME" "$ETCD_INITIAL_CLUSTER"'`;
    expect(sh(script, formatEnvironment(plain, "env"))).toBe(
      `${plain.ETCD_NAME}\n${plain.ETCD_INITIAL_CLUSTER}\n`,
    );
  });
});

test("another member's name cannot become a command or a flag", () => {
  const variables = { ETCD_INITIAL_CLUSTER: "a=http://a:2380,b touch hacked c=http://b:2380" };
  for (const format of ["env", "flags"] as const)
    expect(() => formatEnvironment(variables, format)).toThrow('white space in "b touch hacked c=');
  expect(formatEnvironment(variables, "export")).toContain(`"${variables.ETCD_INITIAL_CLUSTER}"`);
});
