import { expect, test } from "vitest";
import { type MemberSearch, verifyMember } from "#agent/membership/verify-member.ts";
import type { ReportedMember } from "#wire/signed/messages.ts";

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
