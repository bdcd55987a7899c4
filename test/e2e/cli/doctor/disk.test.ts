/** Unusable data directories. strace delays fsync to imitate a slow disk. */
import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Found } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";
import { ANY_CLIENT_PORT, containing, runDoctor } from "./examine.ts";

const SLOW = [
  "-f",
  "-qq",
  "-o",
  "/dev/null",
  "-e",
  "trace=fdatasync",
  "-e",
  "inject=fdatasync:delay_enter=300000",
];

function probe(): Found<undefined> {
  const { status, error, stderr } = spawnSync("strace", [...SLOW, "true"], { encoding: "utf8" });
  if (status === 0) return { type: "found", value: undefined };
  return { type: "missing", reason: `strace does not run here (${error?.message ?? stderr.trim()})` };
}

test("doctor reports a disk that is too slow for the election timeout", async (context) => {
  const [lab] = openLab(context, probe());
  const place = {
    wrap: (command: string, args: readonly string[]): [string, string[]] => [
      "strace",
      [...SLOW, command, ...args],
    ],
  };
  expect(await runDoctor(lab, [lab.dir], { place })).toEqual({
    disk_slow: containing("too long for an --election-timeout of 1000 ms"),
  });
});

test("doctor reports a full disk", async (context) => {
  const [lab] = openLab(context, smallDisks);
  const disk = await openSmallDisk(lab, "64k");
  await disk.fill();
  expect(await runDoctor(lab, [disk.dir], disk)).toEqual({ disk_full: containing("is full") });
});

test("doctor reports a world-readable data directory with both member and proxy data", async (context) => {
  const [lab] = openLab(context, { type: "found", value: undefined });
  const dir = join(lab.dir, "data");
  mkdirSync(join(dir, "member"), { recursive: true, mode: 0o755 });
  mkdirSync(join(dir, "proxy"));
  const url = "http://127.0.0.1:0";
  const told = [
    "--listen-peer-urls",
    url,
    "--initial-advertise-peer-urls",
    url,
    "--election-timeout=50000",
    ...ANY_CLIENT_PORT,
  ];
  expect(await runDoctor(lab, ["--", "etcd", "--name=infra1", "--data-dir", dir, ...told])).toEqual({
    data_dir_both: containing("both member and proxy data"),
    data_dir_open: containing("mode 755"),
  });
});
