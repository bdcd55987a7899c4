/** IXFR over a simulated etcd, whose history is compacted or restored. */
import { expect, onTestFinished, test, vi } from "vitest";
import { Deployment, type FrontEnd, LAYOUT } from "#test/sim/registry/deployment.ts";
import { createPrimary, StrictSecondary } from "#test/unit/discovery/dns/support/strict-secondary.ts";
import { HOUR_MS } from "#test/unit/discovery/support/make.ts";

/** Returns a test body that runs in simulated time, with a secondary that has the zone and one token. */
function withSecondary(
  body: (frontEnd: FrontEnd, serve: (from: FrontEnd) => Promise<string>, site: Deployment) => Promise<void>,
): () => Promise<void> {
  return async () => {
    const site = new Deployment();
    site.zoneSettings = "settings";
    vi.spyOn(Date, "now").mockImplementation(() => site.time.now);
    onTestFinished(() => site.stop());
    const secondary = new StrictSecondary();
    const serve = async ({ discovery }: FrontEnd): Promise<string> => {
      // Let the front end hear of the last change, as it has when it sends a NOTIFY.
      await site.time.sleep(2000);
      const primary = createPrimary(discovery);
      const type = await secondary.refresh(primary);
      await secondary.checkAgainst(primary);
      return type;
    };
    const run = async (): Promise<void> => {
      const frontEnd = await site.start();
      await createTokens(frontEnd, 1);
      await serve(frontEnd);
      await body(frontEnd, serve, site);
    };
    await site.time.run(run(), HOUR_MS);
  };
}

async function createTokens({ discovery }: FrontEnd, count: number): Promise<void> {
  for (let n = 0; n < count; n++) await discovery.create({ size: 3 });
}

test(
  "a secondary gets the whole zone if a compaction has removed its changes",
  withSecondary(async (frontEnd, serve, { etcd }) => {
    await createTokens(frontEnd, 2);
    etcd.compacted = etcd.revision;
    expect(await serve(frontEnd)).toBe("axfr");
  }),
);

test(
  "a quiet registry sends a difference although its previous change has been compacted",
  withSecondary(async (frontEnd, serve, { etcd }) => {
    for (let n = 0; n < 5; n++) etcd.write({ type: "put", key: "/other", value: "" });
    etcd.compacted = etcd.revision - 2;
    await createTokens(frontEnd, 1);
    expect(await serve(frontEnd)).toBe("ixfr");
  }),
);

test(
  "a secondary gets the whole zone after a change that does not list its tokens",
  withSecondary(async (frontEnd, serve, { etcd }) => {
    etcd.write({ type: "put", key: LAYOUT.updated, value: "" });
    await createTokens(frontEnd, 1);
    expect(await serve(frontEnd)).toBe("axfr");
  }),
);

test(
  "a secondary gets the whole zone after a restore that a front end has noticed",
  withSecondary(async (frontEnd, serve, { etcd, time }) => {
    const backup = etcd.revision;
    await createTokens(frontEnd, 3);
    await serve(frontEnd);
    etcd.restore(backup);
    await time.sleep(4000);
    await createTokens(frontEnd, 5);
    expect(await serve(frontEnd)).toBe("axfr");
  }),
);

test(
  "a secondary gets the whole zone after a restore while no front end was running",
  withSecondary(async (frontEnd, serve, site) => {
    const backup = site.etcd.revision;
    await createTokens(frontEnd, 5);
    await serve(frontEnd);
    await frontEnd.discovery.close();
    await site.time.sleep(300_000);
    site.etcd.restore(backup);
    const next = await site.start();
    await createTokens(next, 1);
    expect(await serve(next)).toBe("axfr");
  }),
);

test(
  "a secondary gets the whole zone once from a front end with other DNS settings",
  withSecondary(async (_frontEnd, serve, site) => {
    expect(await serve(await site.start())).toBe("ixfr");
    site.zoneSettings = "other settings";
    const other = await site.start();
    expect(await serve(other)).toBe("axfr");
    await createTokens(other, 1);
    expect(await serve(other)).toBe("ixfr");
  }),
);
