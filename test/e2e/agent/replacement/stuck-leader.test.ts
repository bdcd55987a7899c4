/** A leader whose database hangs while its log still works keeps leading, and only the leader can renew a lease. */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { etcd34, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";

const LEASE_SECONDS = 60;
/** With derived TLS, the certificates are on the frozen disk. A login with a password needs that disk too. */
const LOGINS = {
  "no users": { tls: "derived" },
  "certificate users": { tls: "derived" },
  passwords: { tls: "none", hasPassword: true },
  "passwords and the operator's CA": { tls: "own-ca", hasPassword: true },
} as const;

/** Only the rows of the whole matrix have the time to wait until the lease would have expired. */
const ROWS = selectRows<readonly [string, keyof typeof LOGINS, typeof etcd35, boolean]>(
  [["etcd 3.5", "certificate users", etcd35, false]],
  [
    ["etcd 3.5", "no users", etcd35, true],
    ["etcd 3.5", "passwords and the operator's CA", etcd35, true],
    ["etcd 3.4", "no users", etcd34, true],
    ["etcd 3.4", "certificate users", etcd34, true],
    ["etcd 3.4", "passwords and the operator's CA", etcd34, true],
    ["etcd 3.4", "passwords", etcd34, true],
    ["quorate node", "no users", quorateNode, true],
    ["quorate node", "passwords", quorateNode, true],
  ],
);

test.for(ROWS)(
  "a leader with %s and %s loses the leadership when its database hangs, and a lease survives",
  async ([, login, found, outlastsLease], context) => {
    const [lab, [kind]] = openLab(context, requireBoth(found, requireBoth(fleetsNeed, loopDisks)));
    // The disk is the first machine's data directory.
    const disk = await LoopDisk.open(lab, "infra1", "300m");
    const fleet = await Fleet.open(lab, kind, 3, { ...LOGINS[login], hasNamespaces: true });
    const etcdFlags = [`--wal-dir=${join(lab.dir, "infra1-wal")}`];
    const hosts = await fleet.found({ name: "infra1", etcdFlags }, "infra2", "infra3");
    const [victim, second, third] = hosts;
    const others = [second, third];
    const listed = await fleet.etcdctl(hosts, "member", "list");
    const victimId = /(\w+), started, infra1,/.exec(listed)?.[1] ?? "";
    await fleet.etcdctl(await fleet.findLeader(hosts), "move-leader", victimId);
    if (login !== "no users") await fleet.enableAuth(victim);
    const [, lease = ""] = (await fleet.etcdctl(others, "lease", "grant", `${LEASE_SECONDS}`)).split(" ");
    await fleet.put(second, "primary", "db1", `--lease=${lease}`);

    await disk.freeze();
    const frozenAtMs = performance.now();
    // This write is what runs into the disk.
    await fleet.put(second, "written", "1");
    await fleet.findLeader(others);
    const tookMs = performance.now() - frozenAtMs;
    await context.annotate(`another member leads after ${Math.round(tookMs)} ms`);
    expect(tookMs).toBeLessThan(30_000);

    await eventually(
      "the member has left DNS",
      async () => {
        const addresses = await fleet.resolveAddresses(fleet.getSrvName("client"));
        expect(addresses.toSorted()).toEqual([second.address, third.address]);
        return true;
      },
      SLOW_POLL_MS,
    );
    await context.annotate(`it has left DNS after ${Math.round(performance.now() - frozenAtMs)} ms`);
    // A new leader gives each lease its whole time again.
    const untilMs = outlastsLease ? frozenAtMs + tookMs + (LEASE_SECONDS + 5) * 1000 : 0;
    const renew = (): Promise<string> => fleet.etcdctl(others, "lease", "keep-alive", "--once", lease);
    expect(await renew()).toContain(`keepalived with TTL(${LEASE_SECONDS})`);
    while (performance.now() < untilMs) {
      await sleep(10_000);
      await renew();
    }
    expect(await fleet.get(second, "primary")).toBe("db1");

    await disk.thaw();
    expect(await fleet.get(victim, "written")).toBe("1");
    expect(await fleet.listMembers(victim)).toHaveLength(3);
  },
);
