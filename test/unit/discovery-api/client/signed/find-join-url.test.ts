import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findJoinUrl, findPreviousJoinUrl } from "#discovery-api/client/signed/find-join-url.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const JOIN_URL = formatJoinUrl("https://example.com", new TokenKey());
const UNIT = '#QUORATE_JOIN_URL=example\nQUORATE_JOIN_URL="unit"\nQUORATE_PREVIOUS_JOIN_URL=old\n';

function writeFile(text: string): string {
  const file = join(createTemporaryFolder(), "file");
  writeFileSync(file, text);
  return file;
}

test("the flag beats the file, which beats the variables, which beat the packaged unit", () => {
  const unit = writeFile(UNIT);
  const secretFile = writeFile(`${JOIN_URL}\n`);
  const variables = { QUORATE_JOIN_URL: "ours", ETCD_DISCOVERY: "etcd" };
  expect(findJoinUrl({ joinUrl: "flag", secretFile }, variables, unit)).toBe("flag");
  expect(findJoinUrl({ joinUrl: "", secretFile }, variables, unit)).toBe(JOIN_URL);
  expect(findJoinUrl({}, variables, unit)).toBe("ours");
  expect(findJoinUrl({}, { ETCD_DISCOVERY: "etcd" }, unit)).toBe("etcd");
  expect(findJoinUrl({}, {}, unit)).toBe("unit");
  expect(findJoinUrl({}, {}, writeFile(`QUORATE_SECRET_FILE=${secretFile}`))).toBe(JOIN_URL);
  expect(findJoinUrl({}, {}, `${unit}.missing`)).toBeUndefined();
});

test("an empty QUORATE_JOIN_URL hides the packaged unit", () => {
  const unit = writeFile(UNIT);
  expect(findJoinUrl({}, { QUORATE_JOIN_URL: "" }, unit)).toBeUndefined();
  expect(findPreviousJoinUrl({ QUORATE_JOIN_URL: "" }, "unit", unit)).toBeUndefined();
});

test("the packaged unit's previous join URL goes only with its own join URL", () => {
  const unit = writeFile(UNIT);
  expect(findPreviousJoinUrl({}, "unit", unit)).toBe("old");
  expect(findPreviousJoinUrl({}, "another", unit)).toBeUndefined();
  expect(findPreviousJoinUrl({ QUORATE_PREVIOUS_JOIN_URL: "given" }, "unit", unit)).toBe("given");
});

test("a --secret-file without a join URL is rejected without being quoted, and no other source takes its place", () => {
  const find = () => findJoinUrl({ secretFile: writeFile("hush") }, { QUORATE_JOIN_URL: JOIN_URL });
  expect(find).toThrow(/^the join URL is damaged(?!.*hush)/);
});

test.for([
  "QUORATE_JOIN_URL=un\\\nit\n",
  "QUORATE_JOIN_URL=unit\r\n; QUORATE_JOIN_URL=old\r\n",
  "QUORATE_JOIN_URL=unit\nexport QUORATE_JOIN_URL=old\n",
  "QUORATE_JOIN_URL=unit\nETCD_CORS=a \\\nQUORATE_JOIN_URL=part\n",
  "export QUORATE_JOIN_URL='unit'\n",
])("the packaged unit's settings %j give the join URL that the member has", (text) => {
  expect(findJoinUrl({}, {}, writeFile(text))).toBe("unit");
});

test("a comment after the join URL is part of it, as it is for the member", () => {
  expect(findJoinUrl({}, {}, writeFile("QUORATE_JOIN_URL=unit # old\n"))).toBe("unit # old");
});
