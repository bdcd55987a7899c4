import { describe, expect, it } from "vitest";
import { findMachines, type MachineSearch, readHints } from "#agent/api/find-machines.ts";
import { type AgentApi, NoAnswerError } from "#agent/rules/agent-api.ts";
import { EnvironmentError } from "#lib/errors.ts";
import {
  makeAttempt,
  makeContact,
  makeLineage,
  makeMachine,
  makeMember,
  makeMembers,
  makeSurvivor,
  NOW,
  REFUSED,
  RUNS,
} from "../rules/builders.ts";
import { type Machines } from "../rules/recovery/plan.ts";
import { FOUNDING, makeAnnouncement, makeVerifiedReport, stubToken } from "../token/stub-token.ts";

/** Starts at machine 1. An address without a machine fails with `error`, or else refuses the connection. */
async function search(machines: Machines, more: Partial<MachineSearch> = {}, error?: Error) {
  const calls: string[] = [];
  const connect = (address: string): AgentApi => {
    const answer = (call: string) => {
      calls.push(`${call} ${address}`);
      const machine = machines.find((each) => each.address === address);
      return machine
        ? Promise.resolve(machine)
        : Promise.reject(error ?? new NoAnswerError(address, REFUSED));
    };
    const agent: Partial<AgentApi> = {
      status: () => answer("status"),
      inspect: (query) => answer(`inspect ${query.origin?.location}`),
    };
    return agent as AgentApi;
  };
  const network = { connect, probePeer: () => Promise.resolve(RUNS) };
  const { signal } = new AbortController();
  const survey = await findMachines({
    network,
    addresses: ["10.0.0.1:2384"],
    contacts: [],
    date: () => NOW,
    signal,
    ...more,
  });
  return { ...survey, calls, names: survey.machines.map(({ name }) => name) };
}

describe("the search for machines", () => {
  it("follows hints, member lists, callers, lineages and attempts, and asks each address once", async () => {
    const machines = [
      makeSurvivor(1),
      makeSurvivor(2, {}, { contacts: [makeContact(10)] }),
      makeMachine(10, { lineage: makeLineage({ members: [makeMember(4)] }) }),
      makeMachine(4, { attempts: [makeAttempt({ chosen: makeContact(5) })] }),
      makeMachine(5),
      makeMachine(6),
      makeMachine(7),
    ];
    const { names, calls, failures, peers } = await search(machines, { contacts: [makeContact(6)] });
    expect(names).toEqual(["m1", "m2", "m4", "m5", "m6", "m10"]);
    expect(calls).toHaveLength(7);
    expect(failures).toEqual(new Map([["10.0.0.3:2384", REFUSED]]));
    expect(peers.get("http://10.0.0.3:2380")).toEqual(RUNS);
  });

  it("does not follow the member list of replaced data", async () => {
    expect((await search([makeSurvivor(1, {}, { lineage: makeLineage() })])).calls).toEqual([
      "status 10.0.0.1:2384",
    ]);
  });

  it("counts two addresses of one agent once, and two copies of one disk twice", async () => {
    const machines = [
      makeMachine(2, { name: "m1" }),
      makeMachine(1),
      makeMachine(1, { address: "/agent.sock" }),
    ];
    const found = await search(machines, { addresses: machines.map(({ address }) => address) });
    expect(found.machines.map(({ instance }) => instance)).toEqual(["i1", "i2"]);
  });

  it("passes an inspection's query on, and compares the clocks", async () => {
    const found = await search([makeMachine(1, { time: NOW - 900 })], {
      query: { origin: { location: "/backups" }, reusesListing: false },
    });
    expect(found).toMatchObject({
      calls: ["inspect /backups 10.0.0.1:2384"],
      machines: [{ clockAheadMs: -900 }],
    });
  });

  it("shows an agent's error as its answer, but does not hide a bug", async () => {
    const { failures } = await search([], {}, new EnvironmentError("disk_error", "cannot read the disk"));
    expect([...failures.values()]).toEqual([{ type: "error", text: "cannot read the disk" }]);
    await expect(search([], {}, new TypeError("a bug"))).rejects.toThrow("a bug");
  });

  it("does not report machines as silent when the search itself is interrupted", async () => {
    await expect(search([], { signal: AbortSignal.abort(new Error("stopped")) })).rejects.toThrow("stopped");
  });

  it("tries at most 1,024 addresses", async () => {
    const machines = [makeMachine(1, { contacts: makeMembers(600) })];
    const { calls, peers } = await search(machines, {}, new NoAnswerError("any", REFUSED));
    expect(calls.length + peers.size).toBe(1024);
  });
});

describe("the token's hints", () => {
  it("are the founders until there is a report", async () => {
    expect(await readHints(stubToken().service)).toEqual({
      contacts: FOUNDING.registrations,
      announcements: [],
      size: 5,
    });
  });

  it("are the reported and the announced machines", async () => {
    const report = makeVerifiedReport();
    const announcements = [makeAnnouncement(4)];
    expect(await readHints(stubToken({ report, announcements }).service)).toEqual({
      contacts: [...report.members, ...announcements],
      report,
      announcements,
      size: 3,
    });
  });

  it("are empty if the service fails", async () => {
    const error = new EnvironmentError("unavailable", "the service is down");
    expect(await readHints({ read: () => Promise.reject(error) })).toEqual({ contacts: [], error });
  });
});
