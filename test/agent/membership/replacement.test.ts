import { expect, test } from "vitest";
import { Replacement } from "#agent/membership/replacement.ts";
import type { RunningCluster } from "#agent/rules/survey.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { ModelCluster } from "#test/sim/join/model-cluster.ts";

test("silence that was observed through one connection does not count through the next", async () => {
  const model = new ModelCluster("none");
  const [dead, ...others] = ["a", "b", "c"].map((url) => model.add([url], false, 0));
  for (const member of others) member.state = "up";
  model.tick(0);
  let connection = 1;
  const cluster = { survey: () => Promise.resolve({ ...model.survey(), connection }) } as RunningCluster;
  const replacement = new Replacement(
    cluster,
    { now: () => 0, sleep: () => Promise.resolve() },
    silentLogger,
  );
  const look = async (): Promise<unknown> => (await replacement.observe()).liveness.get(dead?.id ?? 0n)?.type;
  expect([await look(), await look()]).toEqual(["unknown", "silent"]);
  connection++;
  expect([await look(), await look()]).toEqual(["unknown", "silent"]);
});
