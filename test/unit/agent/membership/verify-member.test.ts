import { expect, onTestFinished, test, vi } from "vitest";
import { type MemberSearch, verifyMember } from "#agent/membership/verify-member.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { MemberConnection, WrongMemberError } from "#etcd-api/client/member-connection.ts";

const member = (n: number): ReportedMember => ({
  id: String(n),
  name: `m${n}`,
  peerUrls: [`url${n}`],
  clientUrls: [],
  isLearner: false,
});

test("a member list is not trusted if only half of the responding members have it", async () => {
  const lists: Record<string, ReportedMember[]> = { url1: [member(1)], url2: [member(2)] };
  const probe = {
    readMembers: (url: string) => Promise.resolve({ clusterId: "1", members: lists[url] }),
    readTraffic: () => Promise.resolve(new Map()),
  };
  const search = { clusterId: "1", peerUrls: Object.keys(lists), probe } as unknown as MemberSearch;
  await expect(verifyMember(search)).rejects.toThrow("url1 and url2 disagree");
});

test.for([
  ["the address that it has just swapped with another machine", "10.0.0.1", "unavailable"],
  ["an address that no machine has", "10.0.0.9", "wrong_address"],
] as const)("another member responds at a member's client URL, which is %s", async ([, host, code]) => {
  const verify = vi.spyOn(MemberConnection.prototype, "verify");
  verify.mockRejectedValue(new WrongMemberError("it answers as member 2"));
  onTestFinished(() => verify.mockRestore());
  const moved = { ...member(1), peerUrls: ["http://10.0.0.2:2380"], clientUrls: [`http://${host}:2379`] };
  const search = {
    clusterId: "1",
    peerUrls: ["http://10.0.0.1:2380", "http://10.0.0.2:2380"],
    access: { allowsClient: () => true },
    probe: {
      readMembers: () => Promise.resolve({ clusterId: "1", members: [moved] }),
      readTraffic: () => Promise.resolve(new Map()),
    },
  } as unknown as MemberSearch;
  await expect(verifyMember(search)).rejects.toMatchObject({ code });
});
