/** An upgrade that is killed loses nothing, and the next start finishes it. */
import { expect, test } from "vitest";
import { findProgram, requireFound } from "#test/support/lab/binaries.ts";
import type { Place } from "#test/support/lab/lab.ts";
import { fillRegistry } from "./fill-registry.ts";
import { hideCurrentIndex, readHttpAndDns } from "./read-registry.ts";
import { openSite } from "./site.ts";

/** Runs a program under strace, which kills it just before a certain system call on a SQLite database or its log. */
function killBefore(strace: string, call: string, count: number, file: string): Place {
  const fault = ["-e", `trace=${call}`, "-e", `inject=${call}:signal=KILL:when=${count}`];
  // With -D, the program remains the lab's own child, so the lab can stop it.
  const flags = ["-D", "-o", "/dev/null", "-P", file, "-P", `${file}-wal`, ...fault];
  return { wrap: (command, args) => [strace, [...flags, command, ...args]] };
}

test.concurrent.for([
  { step: "each sync", call: "fsync", getNext: (count: number) => count + 1 },
  { step: "early and late writes", call: "pwrite64", getNext: (count: number) => count * 3 },
])("sqlite: an upgrade that is killed at $step loses nothing", async ({ call, getNext }, context) => {
  const strace = requireFound(context, findProgram("strace"));
  const site = await openSite(context);
  const original = site.createStore.sqlite("original");
  const old = await fillRegistry(site, original);
  const before = await readHttpAndDns(site, old);
  await old.program.stop();

  let interrupted = 0;
  for (let count = 1; ; count = getNext(count)) {
    const store = original.clone(String(count));
    const upgrade = await site.beginUpgrade(store, killBefore(strace, call, count, store.file));
    await Promise.race([upgrade.exited, upgrade.waitForOutput(/ready to serve/)]);
    expect(await upgrade.stop("SIGKILL")).toMatchObject({ signal: "SIGKILL" });

    const service = await site.serve("current", store);
    const after = await readHttpAndDns(site, service);
    expect(hideCurrentIndex(after), `killed at ${call} ${count}`).toEqual(hideCurrentIndex(before));
    await service.program.stop("SIGKILL");
    if (upgrade.output.includes("ready to serve")) break;
    interrupted++;
  }
  expect(interrupted, "the number of starts that were killed before they served").toBeGreaterThan(0);
});
