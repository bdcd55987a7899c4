import { mkdtempSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openRegistrationMark, removeRegistrationMark } from "#etcd-core/data-dir/registration-mark.ts";
import { EnvironmentError } from "#lib/errors.ts";

const fresh = (): string => join(mkdtempSync(join(tmpdir(), "mark-")), "data");

test("the registration mark exists from put to remove, and only for its token and member ID", () => {
  const dataDir = fresh();
  const mark = openRegistrationMark(dataDir, "http://d/t", 1n);
  expect(mark.exists()).toBe(false);
  mark.put();
  expect(mark.exists()).toBe(true);
  expect(openRegistrationMark(dataDir, "http://d/other", 1n).exists()).toBe(false);
  expect(openRegistrationMark(dataDir, "http://d/t", 2n).exists()).toBe(false);
  expect(statSync(dataDir).mode & 0o777).toBe(0o700);
  removeRegistrationMark(dataDir);
  expect(mark.exists()).toBe(false);
  expect(() => removeRegistrationMark(dataDir)).not.toThrow();
});

test("the registration mark's error names --data-dir when the directory cannot be created", () => {
  const file = fresh();
  writeFileSync(file, "");
  const mark = openRegistrationMark(file, "http://d/t", 1n);
  expect(() => mark.put()).toThrow(EnvironmentError);
  expect(() => mark.put()).toThrow(/cannot write to data directory: .*--data-dir/);
});
