/** The expected values are those of systemd 252. */
import { expect, test } from "vitest";
import { readEnvironmentFile } from "#cli/doctor/files/environment-file.ts";

test.each([
  ["A  =  b c  \r\n", "b c"],
  ["A=x\\\n  y", "x  y"],
  ['A="a" "b"c "d"', 'abc "d"'],
  ['A="a\\nb\\$\\"\\\nc"', 'a\\nb$"c'],
  ["A='a\\\nb'", "a\\\nb"],
  ["A=a # b", "a # b"],
  ["A=1\n; A=2\nexport A=3", "1"],
])("the environment file %j sets A to %j", (text, value) => {
  expect(readEnvironmentFile("file", text, true).variables).toEqual({ A: value });
});

test.each([
  ["export ETCD_NAME=a", "line_ignored"],
  ['ETCD_NAME="a" # the name', "value_overruns"],
  ['ETCD_NAME="a\nETCD_DATA_DIR=/b', "value_overruns"],
  ["ETCD_NAME=$(hostname)", "value_not_expanded"],
  ["# old \\\nETCD_NAME=a", "comment_continued"],
])("the environment file %j is reported as %s", (text, code) => {
  expect(readEnvironmentFile("file", text, true).findings).toMatchObject([{ code }]);
});
