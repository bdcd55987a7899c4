import { expect, it } from "vitest";
import { buildExistingCluster } from "#agent/rules/membership/decide-join.ts";

it("a running cluster's members are named by ID, except for the one that joins", () => {
  const members = [
    { id: "a1", peerUrls: ["http://a:2380"] },
    { id: "b2", peerUrls: ["http://b:2380"] },
  ];
  expect(buildExistingCluster(members, "t", { id: "b2", name: "infra2" })).toMatchObject({
    text: "a1=http://a:2380,infra2=http://b:2380",
    token: "t",
  });
  expect(buildExistingCluster(members, "t").text).toBe("a1=http://a:2380,b2=http://b:2380");
});
