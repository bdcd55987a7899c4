import { expect, test } from "vitest";
import { type MemberSearch, verifyMember } from "#agent/membership/verify-member.ts";
import type { Member } from "#etcd/members/member.ts";

const member = (n: number): Member => ({
  id: BigInt(n),
  name: `m${n}`,
  peerUrls: [`url${n}`],
  clientUrls: [],
  isLearner: false,
});

test("a member list is not trusted if only half of the responding members have it", async () => {
  const lists: Record<string, Member[]> = { url1: [member(1)], url2: [member(2)] };
  const probe = {
    readMembers: (url: string) => Promise.resolve({ clusterId: 1n, members: lists[url] }),
    readTraffic: () => Promise.resolve(new Map()),
  };
  const search = { clusterId: 1n, peerUrls: Object.keys(lists), probe } as unknown as MemberSearch;
  await expect(verifyMember(search)).rejects.toThrow("url1 and url2 disagree");
});
