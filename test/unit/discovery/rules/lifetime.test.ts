import { expect, test } from "vitest";
import { extendCluster, LIFETIME_MS_MAX } from "#discovery/rules/lifetime.ts";
import { catchRejection, HOUR_MS, NOW, newCluster } from "../support/make.ts";

test("a token can be extended to ten years from now, and no further", () => {
  const rest = LIFETIME_MS_MAX - HOUR_MS;
  expect(extendCluster(newCluster(3), rest, NOW).expiresAt).toBe(NOW + LIFETIME_MS_MAX);
  expect(catchRejection(() => extendCluster(newCluster(3), rest + 1, NOW)).code).toBe("bad_extension");
});

test("an extension does not give an expiry time to a token that has none", () => {
  const permanent = newCluster(3, { settings: { domain: "example.com" } });
  expect(catchRejection(() => extendCluster(permanent, HOUR_MS, NOW)).code).toBe("bad_extension");
});
