/** The agent of a healthy cluster of one, for the commands that ask the machines. */
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { STATUS } from "#test/unit/agent/api/samples.ts";
import { openTestPort } from "#test/unit/agent/api/test-port.ts";

export async function openAgent(more: Partial<MachineStatus> = {}, flags: readonly string[] = []) {
  const agent = await openTestPort({ flags });
  const contact = { name: "infra1", peerUrls: ["http://127.0.0.1:1"], agentPort: agent.port.port };
  const members = [{ ...contact, id: "a1", clientUrls: [], isLearner: false }];
  agent.api.status.mockImplementation(() =>
    Promise.resolve({
      ...STATUS,
      ...contact,
      activity: { type: "running" },
      data: STATUS.data && { ...STATUS.data, members },
      member: {
        role: "leader",
        version: "3.5.21",
        dbBytes: 20_480,
        appliedIndex: 9,
        cluster: { clusterId: "c1", members },
      },
      aside: [],
      faults: [],
      warnings: [],
      contacts: [],
      attempts: [],
      lineage: undefined,
      driving: undefined,
      isDefragmenting: undefined,
      backup: undefined,
      size: 1,
      time: Date.now(),
      ...more,
    }),
  );
  return agent;
}
