import { describe, expect, it } from "vitest";
import { EnvironmentError, UsageError } from "#lib/errors.ts";
import { FOUNDING, makeVerifiedReport, stubToken } from "./stub-token.ts";

describe("the token reader", () => {
  it("shows the founders until there is a report, and never goes back to an older report", async () => {
    const { reader, service } = stubToken();
    expect(reader).toMatchObject({ members: [], announcements: [], size: undefined });
    await reader.read();
    expect(reader).toMatchObject({ members: FOUNDING.registrations, size: 5 });
    const newest = makeVerifiedReport({ sequence: 2 });
    for (const report of [newest, makeVerifiedReport({ size: 1 }), undefined]) {
      service.read.mockResolvedValue({ ...FOUNDING, report });
      await reader.read();
      expect(reader).toMatchObject({ report: newest, members: newest.members, size: 3 });
    }
  });

  it("sends one request for callers that read at the same time", async () => {
    const { reader, service } = stubToken();
    await Promise.all([reader.read(), reader.read()]);
    expect(service.read).toHaveBeenCalledTimes(1);
  });

  it("learns from the response to a message before it tells its listener", async () => {
    const report = makeVerifiedReport();
    const { reader } = stubToken({ report });
    const seen: unknown[] = [];
    reader.onChange = () => void seen.push(reader.report);
    await reader.post(report.envelope);
    expect(seen).toEqual([report]);
  });

  it.for([
    [0, 1000],
    [5000, 5000],
    [86_400_000, 300_000],
  ] as const)(
    "after a failure with a Retry-After of %i ms, refreshes after %i ms",
    async ([retryAfterMs, pauseMs]) => {
      const { reader, service, time } = stubToken();
      service.read.mockRejectedValue(new EnvironmentError("unavailable", "the service is down"));
      service.retryAfterMs = retryAfterMs;
      await reader.refresh(1000);
      time.nowMs = pauseMs - 1;
      await reader.refresh(1000);
      expect(service.read).toHaveBeenCalledTimes(1);
      time.nowMs = pauseMs;
      await reader.refresh(1000);
      expect(service.read).toHaveBeenCalledTimes(2);
    },
  );

  it("does not hide a bug", async () => {
    const { reader, service } = stubToken();
    service.read.mockRejectedValue(new TypeError("a bug"));
    await expect(reader.refresh(0)).rejects.toThrow("a bug");
  });

  it("tries a wrong secret again until it has been corrected", async () => {
    const { reader, open } = stubToken();
    open.mockImplementationOnce(() => {
      throw new UsageError("the secret is wrong");
    });
    await expect(reader.read()).rejects.toThrow("the secret is wrong");
    await reader.read();
    await reader.read();
    expect(open).toHaveBeenCalledTimes(2);
  });
});
