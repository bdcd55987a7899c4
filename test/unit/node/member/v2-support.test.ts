import { expect, test } from "vitest";
import { parseMembers } from "#etcd-api/peers/member-json.ts";
import { V2Support } from "#node/member/v2-support.ts";

test("v2 proposals are rejected while any member runs etcd 3.6 or later", async () => {
  const others = parseMembers('[{"id":10,"peerURLs":[]},{"id":11,"peerURLs":[]}]') ?? [];
  const looks: (string | undefined)[][] = [
    ["3.4.23", "3.5.16"],
    ["3.4.23", "3.6.14"],
    ["3.4.23", undefined],
    ["3.4.23", "3.5.16"],
  ];
  let now = 0;
  const members = new V2Support({
    others: () => others,
    fetchVersions: (asked) => {
      const versions = looks.shift() ?? [];
      return Promise.resolve(new Map(asked.map(({ id }, at) => [id, versions[at]])));
    },
    now: () => now,
  });
  const tryProposal = async (): Promise<string> => {
    try {
      await members.check();
      return "no";
    } catch (error) {
      return String(error);
    }
  };
  // Only the first check waits. Later ones use cached versions, which are refreshed periodically.
  expect(await tryProposal()).toBe("no");
  const answers = [];
  for (now = 2_500; now <= 20_000; now += 2_500) answers.push(await tryProposal());
  const rejection = expect.stringMatching(
    /^ApiError: member b runs etcd 3\.6\.14, .* without --enable-v2$/,
  ) as string;
  expect(answers).toEqual(["no", "no", rejection, rejection, rejection, rejection, "no", "no"]);
});
