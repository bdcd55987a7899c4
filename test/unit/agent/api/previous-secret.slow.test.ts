import { expect, onTestFinished, test } from "vitest";
import { AgentClient } from "#agent/api/agent-client.ts";
import { openOperatorTls } from "#agent/api/port-tls.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { ATTEMPT } from "./samples.ts";
import { KEY, OTHER_KEY, openTestPort } from "./test-port.ts";

const KEYS = { old: KEY, both: new TokenKey(OTHER_KEY.reveal(), KEY), new: OTHER_KEY };

test.for([
  ["old", ["old", "both"]],
  ["both", ["old", "both", "new"]],
  ["new", ["both", "new"]],
] as const)("an agent with the secrets %j takes orders only from %j", async ([own, expected]) => {
  const { address, api } = await openTestPort({ openKey: () => KEYS[own] });
  // With a certificate that every agent accepts, as under an operator's own CA, the signature alone decides.
  for (const certified of [undefined, KEYS.both]) {
    const accepted: string[] = [];
    for (const [name, key] of Object.entries(KEYS)) {
      const client = new AgentClient({
        openKey: () => key,
        openTls: () => openOperatorTls(undefined, certified ?? key, silentLogger),
      });
      onTestFinished(() => client.close());
      const [result] = await Promise.allSettled([
        client.connect(address, new AbortController().signal).freeze(ATTEMPT),
      ]);
      if (result.status === "fulfilled") accepted.push(name);
    }
    expect(accepted).toEqual(expected);
  }
  expect(api.freeze).toHaveBeenCalledTimes(2 * expected.length);
});
