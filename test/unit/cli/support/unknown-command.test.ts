import { expect, test } from "vitest";
import { createUnknownCommandError } from "#cli/support/unknown-command.ts";

test.for([
  ["gateway", "quorate node --proxy on"],
  ["grpc-proxy", "quorate node --proxy on"],
  ["proxy", "quorate node --proxy on"],
  ["mk", "a command for v2 keys"],
  ["update", "a command for v2 keys"],
  ["set", "quorate ctl put"],
] as const)("etcd's %s gets its equivalent, even beside a command with a similar name", ([word, advice]) => {
  expect(createUnknownCommandError(word, [`${word}s`]).message).toContain(advice);
});
