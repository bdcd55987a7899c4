import { expect, test } from "vitest";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";

test("computeDiscoveryMemberId computes the ids that real etcd 3.4.23 and 3.5.16 sent", () => {
  const discoveryUrl = "http://127.0.0.1:31000/v2/keys/discovery/tok1";
  expect(computeDiscoveryMemberId(["http://127.0.0.1:31111"], discoveryUrl)).toBe("8221479552246d7b");
  expect(computeDiscoveryMemberId(["http://127.0.0.1:31112"], discoveryUrl)).toBe("507b662c76f3659f");
});

test("a member id depends on the discovery URL's spelling, but not on the order of peer URLs", () => {
  const urls = ["http://a:1", "http://b:1"];
  expect(computeDiscoveryMemberId(urls, "http://h/t")).toBe(
    computeDiscoveryMemberId(urls.toReversed(), "http://h/t"),
  );
  expect(computeDiscoveryMemberId(urls, "http://h/t")).not.toBe(
    computeDiscoveryMemberId(urls, "http://h/t/"),
  );
});

test("a member id has no leading zeros, as in etcd", () => {
  const ids = Array.from({ length: 200 }, (_id, port) =>
    computeDiscoveryMemberId([`http://a:${port + 1}`], "http://h/t"),
  );
  expect(ids.some((id) => id.length < 16)).toBe(true);
  expect(ids.filter((id) => !/^[1-9a-f][0-9a-f]{0,15}$/.test(id))).toEqual([]);
});
