import { describe, expect, it } from "vitest";
import { AddressBook } from "#agent/state/agent-context.ts";
import { openStore } from "./open-store.ts";
import { makeContact, makeLineage, makeMember, makeMembers } from "./rules/builders.ts";
import { makeAnnouncement, makeVerifiedReport, stubToken } from "./token/stub-token.ts";

function openBook(): AddressBook {
  return new AddressBook({ contact: makeContact(1) }, openStore().store, stubToken().reader);
}

/** Lists seven machines, and claims the port N for the first N of them. */
function claimPort(port: number) {
  return makeMembers(7).map((member, at) => ({ ...member, agentPort: at < port ? port : undefined }));
}

describe("the address book", () => {
  it("prefers this machine, an agent's own response, the disk, the lineage, announcements and the report, in that order", async () => {
    const { store } = openStore({
      member: { clusterId: "c1", memberId: "a1", members: claimPort(3) },
      lineage: makeLineage({ members: claimPort(4) }),
    });
    const { reader } = stubToken({
      announcements: claimPort(5).map((member, at) => makeAnnouncement(at + 1, member)),
      report: makeVerifiedReport({ members: claimPort(6) }),
    });
    await reader.read();
    const book = new AddressBook({ contact: { ...makeContact(1), agentPort: 1 } }, store, reader);
    for (const member of claimPort(2)) book.add(member);
    expect(makeMembers(7).map((member) => book.withPort(member).agentPort)).toEqual([
      1,
      2,
      3,
      4,
      5,
      6,
      undefined,
    ]);
  });

  it("lists a machine for 45 seconds after its call, and does not count an answer as a call", () => {
    const book = openBook();
    book.add(makeContact(2), 1000);
    book.add(makeMember(2, { agentPort: 9 }));
    book.add(makeContact(3));
    expect(book.listCallers(45_999)).toEqual([{ ...makeContact(2), agentPort: 9 }]);
    expect(book.listCallers(46_000)).toEqual([]);
  });

  it("forgets the machine that was heard least recently once it has 64", () => {
    const book = openBook();
    for (const contact of [...makeMembers(64), makeContact(1), makeContact(65)]) book.add(contact, 0);
    expect(book.listCallers(0)).toHaveLength(64);
    expect(book.listCallers(0)).not.toContainEqual(makeContact(2));
  });
});
