/** Knows the ports of the other machines' agents, because etcd's member list has no room for them. */
import type { Machine } from "./machine.ts";
import { type Contact, toContact } from "./rules/contact.ts";
import { sharesUrl } from "./rules/membership/decide-join.ts";
import type { StateStore } from "./state-store.ts";
import type { TokenReader } from "./token/token-reader.ts";

/** Beyond this number, the machine that was heard least recently is forgotten. */
const ENTRIES_MAX = 64;
/** How long a caller is remembered. A running agent calls more often than this. */
const CALLER_TTL_MS = 45_000;

export class AddressBook {
  readonly #machine: Pick<Machine, "contact">;
  readonly #store: StateStore;
  readonly #token: TokenReader;
  #entries: readonly { readonly contact: Contact; readonly calledAtMs: number }[] = [];

  constructor(machine: Pick<Machine, "contact">, store: StateStore, token: TokenReader) {
    this.#machine = machine;
    this.#store = store;
    this.#token = token;
  }

  /**
   * Records the port that an agent has reported for itself.
   * @param calledAtMs Set if it has called this machine, as opposed to answering a call.
   */
  add(contact: Contact, calledAtMs?: number): void {
    const earlier = this.#entries.find((entry) => sharesUrl(entry.contact, contact));
    const entry = {
      contact: toContact(contact),
      calledAtMs: calledAtMs ?? earlier?.calledAtMs ?? Number.NEGATIVE_INFINITY,
    };
    this.#entries = [entry, ...this.#entries.filter((each) => each !== earlier)].slice(0, ENTRIES_MAX);
  }

  /** The machines that have lately reached this agent's port. */
  listCallers(nowMs: number): readonly Contact[] {
    return this.#entries
      .filter(({ calledAtMs }) => nowMs - calledAtMs < CALLER_TTL_MS)
      .map(({ contact }) => contact);
  }

  /**
   * Returns the member with its agent's port, if that is known. The token is the last resort, because its messages can
   * be outdated or forged.
   */
  withPort<M extends Pick<Contact, "peerUrls">>(member: M): M & Pick<Contact, "agentPort"> {
    const { member: remembered, lineage } = this.#store.current;
    const hasPort = (each: Contact): boolean => each.agentPort !== undefined && sharesUrl(each, member);
    const found =
      [this.#machine.contact].find(hasPort) ??
      this.#entries.find(({ contact }) => hasPort(contact))?.contact ??
      remembered?.members.find(hasPort) ??
      lineage?.members.find(hasPort) ??
      this.#token.announcements.find(hasPort) ??
      this.#token.members.find(hasPort);
    return { ...member, agentPort: found?.agentPort };
  }
}
