/** Steps 1 and 2 of a recovery, which `quorate status` shares: find the machines, and ask each of them. */

import type { VerifiedState } from "#discovery-api/client/signed/verify-state.ts";
import { compareNames } from "#discovery-api/signed/members.ts";
import type { Announcement, Report } from "#discovery-api/signed/messages.ts";
import { isExpectedError } from "#lib/errors.ts";
import type { AgentNetwork } from "../machine.ts";
import { type InspectionQuery, NoAnswerError } from "../rules/agent-api.ts";
import { type Contact, listAgentAddresses } from "../rules/contact.ts";
import { isReplaced } from "../rules/lineage.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import type {
  AnsweringMachine,
  ConnectionFailure,
  MachineSurvey,
  PeerProbeResult,
} from "../rules/machine-survey.ts";

/** The maximum number of addresses to ask, so that no response can make the search endless. */
const TARGETS_MAX = 1024;

/** The machines that the discovery service lists. They only tell the command where to ask. */
export interface MachineHints {
  readonly contacts: readonly Contact[];
  readonly report?: Report | undefined;
  readonly announcements?: readonly Announcement[] | undefined;
  /** The token's size. */
  readonly size?: number | undefined;
  /** Why the token could not be read. */
  readonly error?: Error | undefined;
}

export interface MachineSearch {
  readonly network: AgentNetwork;
  /** `HOST:PORT`, or the path of the local socket. */
  readonly addresses: readonly string[];
  readonly contacts: readonly Contact[];
  /** Makes each agent inspect its disk and its backups. */
  readonly query?: InspectionQuery | undefined;
  /** This machine's time of day, in milliseconds since 1970. */
  readonly date: () => number;
  readonly signal: AbortSignal;
}

/** Reads the token. If the service fails, this returns no contacts and the error, instead of throwing. */
export async function readHints(token: { read(): Promise<VerifiedState> }): Promise<MachineHints> {
  try {
    const { descriptor, registrations, report, announcements = [] } = await token.read();
    const contacts = [...(report?.members ?? registrations), ...announcements];
    return { contacts, report, announcements, size: (report ?? descriptor)?.size };
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    return { contacts: [], error };
  }
}

/** Asks the given machines, and all that any of them lists. @throws only the signal's reason. */
export async function findMachines({
  network,
  addresses,
  contacts,
  query,
  date,
  signal,
}: MachineSearch): Promise<MachineSurvey> {
  const machines = new Map<string, AnsweringMachine>();
  const failures = new Map<string, ConnectionFailure>();
  const peers = new Map<string, PeerProbeResult>();
  const asked = new Set<string>();
  const isNew = (target: string): boolean => {
    if (asked.has(target) || asked.size >= TARGETS_MAX) return false;
    asked.add(target);
    return true;
  };

  const queryAgent = async (address: string): Promise<void> => {
    const agent = network.connect(address, signal);
    const askedAt = date();
    try {
      const status = await (query === undefined ? agent.status() : agent.inspect(query));
      // A machine may also respond under an alias. Prefer the address from its own peer URLs, because the others know
      // it by that address.
      const earlier = machines.get(status.instance);
      if (earlier !== undefined && listAgentAddresses(earlier).includes(earlier.address)) return;
      const clock = { clockAheadMs: status.time - date(), answerMs: date() - askedAt };
      machines.set(status.instance, { ...status, address, ...clock });
      await visit(listContacts(status));
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      failures.set(
        address,
        error instanceof NoAnswerError ? error.failure : { type: "error", text: error.message },
      );
    }
  };
  const probe = async (url: string): Promise<void> => {
    peers.set(url, await network.probePeer(url, signal));
  };
  const visit = async (listed: readonly Contact[]): Promise<void> => {
    const urls = listed.flatMap(({ peerUrls }) => peerUrls);
    await Promise.all([
      ...listed.flatMap(listAgentAddresses).filter(isNew).map(queryAgent),
      ...urls.filter(isNew).map(probe),
    ]);
  };

  await Promise.all([...addresses.filter(isNew).map(queryAgent), visit(contacts)]);
  signal.throwIfAborted();
  const byName = (a: AnsweringMachine, b: AnsweringMachine): number =>
    compareNames(a.name, b.name) || compareNames(a.instance, b.instance);
  return { machines: [...machines.values()].toSorted(byName), failures, peers };
}

function listContacts({ data, contacts, lineage, attempts }: MachineStatus): readonly Contact[] {
  return [
    ...(isReplaced(lineage, data?.clusterId) ? [] : (data?.members ?? [])),
    ...(lineage?.members ?? []),
    ...attempts.map(({ chosen }) => chosen),
    ...contacts,
  ];
}
