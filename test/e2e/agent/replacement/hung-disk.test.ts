/** A leader whose disk hangs keeps its ports open, and etcd even goes on claiming to lead. */

import { expect, test } from "vitest";
import { requireBoth } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";

const STATUS_ADDRESS = "127.0.0.1:2382";

test.for(selectPrograms("etcd 3.5", "quorate node"))(
  "a spare replaces a leader with %s whose disk hangs",
  async ([, found], context) => {
    const [lab, [kind]] = openLab(context, requireBoth(found, requireBoth(fleetsNeed, loopDisks)));
    // The disk is the first machine's data directory.
    const disk = await LoopDisk.open(lab, "infra1", "600m");
    const fleet = await Fleet.open(lab, kind, 3, { tls: "none", hasNamespaces: true });
    fleet.image = {
      flags: [`--listen-status=${STATUS_ADDRESS}`],
      env: { QUORATE_DISCOVERY_FALLBACK: "wait" },
    };
    const hosts = await fleet.found("infra1", "infra2", "infra3");
    const [victim, ...others] = hosts;
    const listed = await fleet.etcdctl(hosts, "member", "list");
    const victimId = /^(\w+), started, infra1,/m.exec(listed)?.[1] ?? "";
    await fleet.etcdctl([await fleet.findLeader(hosts)], "move-leader", victimId);
    const spare = await fleet.boot({ flags: ["--replace-after=30s"] });
    await spare.program.waitForOutput(/no member is dead/);

    await disk.freeze();
    // This write is what runs into the disk. It is never acknowledged, because the member that received it hangs.
    await expect(fleet.etcdctl(victim, "--command-timeout=1s", "put", "lost", "1")).rejects.toThrow(
      "deadline",
    );
    await spare.program.waitForOutput(/infra1 \(\w+\) is stuck.*it is replaced after 30s/);
    await fleet.etcdctl(others, "put", "kept", "1");
    await eventually(
      "the member has left DNS, although it is still a member",
      async () => {
        expect(await fleet.resolveAddresses(fleet.getSrvName("client"))).not.toContain(victim.address);
        return true;
      },
      SLOW_POLL_MS,
    );
    expect(spare.program.output).not.toContain("removed a dead member");
    // Its agent has read the new report by the time that the member is removed, and must not block while it stores it.
    await fleet.settle([...others, spare]);
    const readiness = await lab.ok("curl", ["-sS", "--max-time", "20", `http://${STATUS_ADDRESS}/readyz`], {
      place: victim,
    });
    expect(readiness).toContain("infra1 is stuck");

    await disk.thaw();
    expect(await victim.program.waitForExit()).toMatchObject({ signal: null });
    expect(victim.program.output).toContain("was removed from the cluster");
    await fleet.settle([...others, spare]);
    expect(await fleet.etcdctl(spare, "get", "kept", "--print-value-only")).toBe("1");
  },
);
