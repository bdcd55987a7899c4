import { describe, expect, it } from "vitest";
import type { AnnouncementContent } from "#agent/rules/choose-announcement.ts";
import { Announcer } from "#agent/token/announcer.ts";
import type { Announcement } from "#discovery-api/signed/messages.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { makeContact, makeSurvivor, NOW } from "../rules/builders.ts";
import { makeAnnouncement, stubToken } from "./stub-token.ts";

const WAITING: AnnouncementContent = { kind: "waiting", reason: "it is a spare" };

/** The announcer of machine 1, whose service always shows these announcements. */
async function openAnnouncer(announcements: readonly Announcement[] = []) {
  const { reader, service, time } = stubToken({ announcements });
  await reader.read();
  const announcer = new Announcer(reader, {
    now: () => time.nowMs,
    date: () => NOW,
    sleep: () => Promise.resolve(),
  });
  /** Updates the announcer at this time, and returns the message that it sent. */
  const update = async (nowMs: number, news: AnnouncementContent | undefined) => {
    time.nowMs = nowMs;
    service.post.mockClear();
    await announcer.update(makeSurvivor(1), news);
    return service.post.mock.lastCall?.[0];
  };
  return { service, update };
}

describe("the announcer", () => {
  it("sends only the machine's address and its reason, on one line", async () => {
    const { update } = await openAnnouncer();
    expect(await update(0, { kind: "waiting", reason: "it is\na spare" })).toEqual({
      purpose: "announcement",
      time: NOW,
      ...makeContact(1),
      ...WAITING,
    });
  });

  it("withdraws an earlier process's announcement, but not another machine's", async () => {
    const own = await openAnnouncer([makeAnnouncement(1)]);
    expect(await own.update(0, undefined)).toMatchObject({ kind: "resolved" });
    const others = await openAnnouncer([
      makeAnnouncement(2, { name: "m1" }),
      makeAnnouncement(1, { name: "m2" }),
    ]);
    expect(await others.update(0, undefined)).toBeUndefined();
  });

  it.for<[string, number, Announcement[], AnnouncementContent]>([
    ["renews an announcement", 120_000, [makeAnnouncement(1)], WAITING],
    ["repeats one that the service has lost", 10_000, [], WAITING],
    ["corrects the port", 10_000, [makeAnnouncement(1, { agentPort: 9 })], WAITING],
    ["changes the reason", 10_000, [makeAnnouncement(1)], { ...WAITING, reason: "it is joining" }],
    ["changes the kind", 1000, [makeAnnouncement(1)], { ...WAITING, kind: "split" }],
  ])("%s after %i ms", async ([, pauseMs, shown, news]) => {
    const { update } = await openAnnouncer(shown);
    await update(0, WAITING);
    expect(await update(pauseMs - 1, news)).toBeUndefined();
    expect(await update(pauseMs, news)).toMatchObject(news);
  });

  it("survives a service that fails, and obeys its Retry-After", async () => {
    const { service, update } = await openAnnouncer();
    service.post.mockRejectedValue(new EnvironmentError("unavailable", "the service is busy"));
    service.retryAfterMs = 60_000;
    await update(0, WAITING);
    expect(await update(59_999, WAITING)).toBeUndefined();
    expect(await update(60_000, WAITING)).toMatchObject(WAITING);
  });
});
