import { expect, test } from "vitest";
import type { NameResolver } from "#lib/resolver.ts";
import { waitForServerRecords } from "#node/bootstrap/wait-for-server-records.ts";
import { createRecordingLogger, dnsError, fakeResolver } from "./support.ts";

const waiting = (count: number): string[] => ["size=3", `registered=${count}`, "sealed=false"];
const COMPLETE = ["size=3", "registered=3", "sealed=true"];

/**
 * @param answers The TXT strings or the error code of each lookup. The last one is repeated.
 * @param publishedAt The number of lookups after which the resolver has the SRV records.
 */
async function wait(
  answers: readonly (string | readonly string[])[],
  publishedAt = Number.POSITIVE_INFINITY,
  signal = new AbortController().signal,
) {
  let lookups = 0;
  const published = fakeResolver({ "_etcd-server-ssl-blue._tcp.d.test": ["a.d.test:2380"] }, {});
  const names: NameResolver = {
    ...published,
    services: (name) => (lookups >= publishedAt ? published : fakeResolver({}, {})).services(name),
    texts() {
      const answer = answers[Math.min(lookups++, answers.length - 1)] ?? [];
      return typeof answer === "string" ? Promise.reject(dnsError(answer)) : Promise.resolve(answer);
    },
  };
  const { logger, lines } = createRecordingLogger();
  await waitForServerRecords(
    { discoverySrv: "d.test", discoverySrvName: "blue" },
    { names, logger, signal },
    0,
  );
  return { lookups, progress: lines.map(({ msg }) => /\((.*)\)/.exec(msg)?.[1]) };
}

test("a member waits for an incomplete token, and logs each change once", async () => {
  expect(await wait([waiting(1), waiting(1), waiting(2), COMPLETE], 4)).toEqual({
    lookups: 4,
    progress: ["1 of 3 registered", "2 of 3 registered"],
  });
});

test.for([
  ["has no TXT record", ["ENODATA"], 1, 1],
  ["has only other TXT records", [["v=spf1 -all"]], 1, 1],
  ["has a name server that does not answer", ["ETIMEOUT"], 1, 1],
  ["belongs to a complete token", [COMPLETE], 1, 1],
  ["still has a part of the list in a cache", [waiting(1), COMPLETE], 0, 2],
  ["still has no records in a cache", [COMPLETE], 3, 3],
  ["never gets the records", [COMPLETE], 100, 6],
  ["expires meanwhile", [waiting(1), "ENOTFOUND"], 100, 2],
  ["is away during a restart of the service", [waiting(1), "ECONNREFUSED", "ETIMEOUT", COMPLETE], 4, 4],
] as const)(
  "a member stops waiting at the right time for a domain that %s",
  async ([, answers, at, lookups]) => {
    expect(await wait(answers, at)).toMatchObject({ lookups });
  },
);

test("a signal ends the wait for a token with its reason", async () => {
  const reason = new Error("stopping");
  await expect(wait([waiting(1)], 100, AbortSignal.abort(reason))).rejects.toBe(reason);
});
