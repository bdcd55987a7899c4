import { expect, onTestFinished, test, vi } from "vitest";
import { createRedirectApp } from "#discovery/http/redirect-app.ts";

const app = createRedirectApp("https://q.example", { isIssued: true, challenges: new Map([["a-1", "b"]]) });

test("port 80 answers a pending challenge", async () => {
  expect(await (await app.request("/.well-known/acme-challenge/a-1")).text()).toBe("b");
});

test.each([
  ["/", 403],
  ["/.well-known/acme-challenge/", 404],
])("port 80 does not throw an exception for each invalid escape below %s", async (folder, status) => {
  const decoders = [vi.spyOn(globalThis, "decodeURI"), vi.spyOn(globalThis, "decodeURIComponent")];
  onTestFinished(() => void vi.restoreAllMocks());
  expect((await app.request(folder + "%ffa".repeat(100))).status).toBe(status);
  expect(decoders.flatMap(({ mock }) => mock.calls).length).toBeLessThan(10);
});
