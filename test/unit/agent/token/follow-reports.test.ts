/** Which cluster the proxy of a join URL is told to follow. */
import { expect, test, vi } from "vitest";
import { followReports } from "#agent/token/follow-reports.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { FOUNDING, makeVerifiedReport, stubToken } from "./stub-token.ts";

const { signal } = new AbortController();

test("a proxy follows the newest report, reads it more often while it is lost, and never goes back", async () => {
  const first = makeVerifiedReport({ clusterId: "a", generation: 1 });
  const { service, time, reader } = stubToken({ report: first });
  const readReport = followReports(reader, undefined, silentLogger, signal);
  await vi.waitFor(() => expect(readReport(false)?.clusterId).toBe(0xan));
  expect(readReport(false)?.peerUrls).toEqual(first.members.flatMap(({ peerUrls }) => peerUrls));

  service.read.mockResolvedValue({
    ...FOUNDING,
    report: makeVerifiedReport({ clusterId: "b", generation: 2 }),
  });
  time.nowMs = 2000;
  readReport(false);
  expect(service.read).toHaveBeenCalledOnce();
  await vi.waitFor(() => expect(readReport(true)?.clusterId).toBe(0xbn));

  service.read.mockResolvedValue({ ...FOUNDING, report: first });
  await reader.read();
  expect(readReport(true)?.clusterId).toBe(0xbn);
});

test("a proxy follows a recovery that its machine knows of before the token does", async () => {
  const report = makeVerifiedReport({ clusterId: "a", generation: 1 });
  const { reader } = stubToken({ report });
  await reader.read();
  const lineage = {
    clusterId: "b",
    members: report.members,
    generation: 2,
    size: 3,
    replaces: [],
    leftIds: [],
  };
  expect(followReports(reader, lineage, silentLogger, signal)(false)?.clusterId).toBe(0xbn);
});
