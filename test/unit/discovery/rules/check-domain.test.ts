import { expect, test } from "vitest";
import { checkDomain } from "#discovery/rules/dns/domain-name.ts";
import { catchRejection } from "../support/make.ts";

test("a domain needs to be within one of the allowed domains, so none is allowed by default", () => {
  expect(checkDomain(["example.org", "example.com"], "A.example.com.")).toBe("a.example.com");
  expect(catchRejection(() => checkDomain([], "example.com")).code).toBe("domain_not_allowed");
});
