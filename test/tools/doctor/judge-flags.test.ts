import { expect, test } from "vitest";
import { silentLogger } from "../../../src/lib/logger.ts";
import { readNodeConfig } from "../../../src/node/config/node.ts";
import { judgeFlags } from "../../../src/tools/doctor/judge-flags.ts";

test("a proxy is not looked for among the members", () => {
  const command = readNodeConfig(["--name=p", "--initial-cluster=a=http://10.0.1.10:2380"], {}, silentLogger);
  if (command.type !== "run") throw new Error(command.type);
  const { config } = command;
  const codes = (isProxy: boolean): string[] =>
    judgeFlags({ config, hasLog: false, isProxy, certificates: [], now: new Date() }).findings.map(
      ({ code }) => code,
    );
  expect(codes(false)).toEqual(["name_not_in_cluster"]);
  expect(codes(true)).toEqual([]);
});
