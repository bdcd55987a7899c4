import { expect, test } from "vitest";
import { retentionFlag } from "#backup/retention-flag.ts";

const { parse } = retentionFlag("1");

test.for([
  ["all", "all"],
  ["24", 24],
  ["hourly=0, weekly=52", { hourly: 0, weekly: 52 }],
] as const)("the retention %s is accepted", ([given, expected]) => {
  expect(parse(given)).toEqual(expected);
});

test.for([
  "",
  "0",
  "-1",
  "daily=0",
  "daily=14d",
  "monthly=1",
  "daily=1,daily=2",
  "daily=1,",
  "last=9000,daily=9000",
])("the retention %j is rejected", (given) => {
  expect(() => parse(given)).toThrow(/^expected /);
});
