import { expect, test } from "vitest";
import { getReport } from "#node/peer/status-http.ts";
import { servePeers } from "./support/handler.ts";

const OPTIONS = { tls: undefined, timeoutMs: 10_000 };

test("a member without the status path, such as etcd, reports only its version", async () => {
  const url = await servePeers({ serverVersion: () => "3.4.23" });
  expect(await getReport(url, OPTIONS)).toEqual({ etcd: "3.4.23", lags: {} });
});

test("the malformed fields of a peer's report are left out", async () => {
  const report = { etcd: "<b>", quorate: "1".repeat(99), lags: { a: 3, b: -1, c: "4", d: 0.5 } };
  const url = await servePeers({ report: () => report as never });
  expect(await getReport(url, OPTIONS)).toEqual({ lags: { a: 3 } });
});
