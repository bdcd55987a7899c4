import { expect, test } from "vitest";
import { checkLabel, checkSrvName } from "#discovery/rules/check-settings.ts";
import { catchRejection } from "../support/make.ts";

test("a label may have 63 characters, and an empty one means none", () => {
  const longest = "A_./-".padEnd(63, "0");
  expect([longest, "", undefined].map(checkLabel)).toEqual([longest, undefined, undefined]);
});

test.for(["-a", "a b", "a\n", "a".repeat(64)])("the label %j is rejected", (label) => {
  expect(catchRejection(() => checkLabel(label)).code).toBe("bad_label");
});

test("an SRV name is stored in lower case, and may have 46 characters", () => {
  expect(["SSL-2", "a".repeat(46)].map(checkSrvName)).toEqual(["ssl-2", "a".repeat(46)]);
});

test.for(["ssl", "SSL", "-a", "a.b", "a".repeat(47)])("the SRV name %j is rejected", (name) => {
  expect(catchRejection(() => checkSrvName(name)).code).toBe("bad_srv_name");
});
