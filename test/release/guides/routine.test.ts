/**
 * Follows "Change a setting or upgrade a cluster" and "Revoke a certificate" on clean Debian machines with systemd and
 * the .deb, while an application writes. Run it with `--silent=false` to see the longest pause of each change.
 */
import { copyFileSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd36, etcd37, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { probeMachines } from "#test/support/lab/machine.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { servers } from "#test/support/lab/server.ts";
import { findSection, openDataCenter, type Terminal, usePublicService } from "./data-center.ts";

const ROOT = join(import.meta.dirname, "../../..");
const PREVIOUS = join(ROOT, ".cache/previous-release/release");
const PRODUCTION = readFileSync(join(ROOT, "docs/cluster/production.md"), "utf8");
const GUIDE = findSection(readFileSync(join(ROOT, "docs/cluster/upgrade.md"), "utf8"), "Change a setting");
const NEEDED = requireBoth(
  requireBoth(servers, seaweedfs),
  requireBoth(probeMachines(UNSHARE), findProgram("etcdctl")),
);
/** An etcd from 3.5.26 on. Debian's is older, so without this one, the test does not upgrade etcd. */
const PATCHED_ETCD = process.env["TEST_ETCD_35_PATCHED"];
const SETTINGS = "/etc/quorate/member.env";
const BACKUP_TO = "s3://backups/production";
const WAIT = "   # repeat until ready";
/** A client that knows every endpoint and retries. It logs each key with the milliseconds that its write took. */
const WRITER = `cp app.env live.env; touch acknowledged
for ((i = 0; ; i++)); do
  [ ! -e stop ] || break
  start=$(date +%s%3N)
  until (. ./live.env; ETCDCTL_COMMAND_TIMEOUT=1s etcdctl put w/$i x) > /dev/null 2>> writer.log; do :; done
  echo w/$i $(($(date +%s%3N) - start)) >> acknowledged
  sleep 0.1
done &`;

test("a cluster of the previous release is upgraded, gets new settings and a new etcd, revokes a certificate, and is restored", {
  timeout: 1_500_000,
}, async (context) => {
  if (!existsSync(PREVIOUS)) context.skip("run scripts/build-previous-release.sh");
  const [lab, [[cgroup, weed]]] = openLab(context, NEEDED);
  const { operator, boot, s3 } = await openDataCenter(lab, cgroup, weed, "public");
  const hosts = await Promise.all([boot(1), boot(2), boot(3)]);
  const onAll = async (command: string): Promise<void> => {
    for (const host of hosts) await host.type(command, "…");
  };
  /** Copies a file to where the machines see it. */
  const provide = (source: string, name: string): string => {
    copyFileSync(source, join(lab.dir, name));
    return join(lab.dir, name);
  };
  const restart = (expected = ""): Promise<void> =>
    operator.type("quorate restart --yes", `…${expected}…Done: …`);

  await operator.follow(usePublicService(findSection(PRODUCTION, "Create a join URL")));
  const joinUrl = await operator.read("echo $QUORATE_JOIN_URL");
  const oldPackage = readdirSync(PREVIOUS).find((file) => file.endsWith(".deb")) ?? "";
  await onAll(`apt-get install -y ${provide(join(PREVIOUS, oldPackage), "previous.deb")}`);
  const bucket = [`QUORATE_BACKUP_TO=${BACKUP_TO}`, ...Object.entries(s3.env).map((pair) => pair.join("="))];
  const settings = [`QUORATE_JOIN_URL=${joinUrl}`, "QUORATE_REPLACE_AFTER=5m", ...bucket];
  await onAll(`printf '%s\\n' ${settings.join(" ")} > ${SETTINGS}`);
  await onAll("systemctl enable --now quorate-member");
  await operator.type(`quorate status${WAIT}`, "…is healthy.…");
  await operator.follow(findSection(PRODUCTION, "Connect an application"));
  await hosts[0]?.type("quorate backup now", "…");
  await operator.type("OLD_BACKUP=$(quorate backup list 2> /dev/null | awk 'NR == 2 { print $1 }')");
  await operator.type(WRITER);

  await measure(operator, "upgrade quorate", async () => {
    await onAll("apt-get install -y ./quorate_*.deb");
    await restart("quorate is now ");
  });

  // The last pause lets the next piece be stored before the machines restart.
  await operator.type("quorate backup now", "…");
  await operator.type(
    "quorate ctl put state before; sleep 2; MOMENT=$(date +%s); sleep 2; quorate ctl put state after; sleep 12",
    "OK\nOK",
  );

  await measure(operator, "raise the quota", async () => {
    const at = GUIDE.indexOf("Then run `quorate restart`");
    for (const host of hosts) await host.follow(GUIDE.slice(0, at));
    await operator.follow(GUIDE.slice(at));
  });

  await measure(operator, "a broken setting, and its repair", async () => {
    await onAll(`echo ETCD_HEARTBEAT_INTERVAL=soon >> ${SETTINGS}`);
    await operator.type("! quorate restart --yes", '…Stopped, with 2 machines to go…has failed: …"soon"…');
    await operator.type("quorate status | grep -c 'healthy  '", "2");
    await onAll(`sed -i /HEARTBEAT/d ${SETTINGS}`);
    await restart(" down ");
  });

  await measure(operator, "revoke a certificate", async () => {
    await operator.type("cp -r app leaked");
    const printed = await operator.read("quorate credentials --name app --dir app --rekey > app.env");
    await onAll(`echo QUORATE_REVOKED=${/add (\w+) to QUORATE_REVOKED/.exec(printed)?.[1]} >> ${SETTINGS}`);
    // Each machine runs the command at the same time, as Ansible would.
    await Promise.all(hosts.map((host) => host.type("quorate restart --yes", "…Done: …")));
    for (const { address } of hosts) {
      const get = (dir: string): string =>
        `curl -sS --cacert ${dir}/ca.pem --cert ${dir}/cert.pem --key ${dir}/key.pem https://${address}:2379/version`;
      await operator.type(`! ${get("leaked")}`, "curl: (…");
      await operator.type(get("app"), '{"etcdserver":…');
    }
  });

  await operator.type(
    "quorate status | grep Next",
    "Next upgrade: Every member needs etcd 3.5.26 or later before 3.6.",
  );
  const newer = requireBoth(etcd36, etcd37);
  if (PATCHED_ETCD === undefined || newer.type === "missing") {
    console.log("etcd was not upgraded; for that, set ETCD_35_PATCHED, ETCD_36 and ETCD_37");
  } else {
    const install = (etcd: string): Promise<void> =>
      onAll(`install ${provide(etcd, "etcd")} /usr/local/bin/etcd`);
    const [{ etcd: version36 }, { etcd: version37 }] = newer.value;
    await install(version36);
    await operator.type(
      "! quorate restart --yes",
      "…cannot restart: …update every member to 3.5.26 or later first…",
    );
    for (const [name, etcd] of Object.entries({ "3.5": PATCHED_ETCD, "3.6": version36, "3.7": version37 }))
      await measure(operator, `upgrade to etcd ${name}`, async () => {
        if ((await operator.read("quorate status | grep Next")).includes("once more")) {
          await install(etcd);
          await operator.type("! quorate restart --yes", "…cannot restart: …install etcd 3.6 again…");
          await install(version36);
          await restart();
        }
        await install(etcd);
        await restart(`etcd is now ${name}.`);
      });
  }

  await operator.type("touch stop; wait; ! quorate status | grep -E '^(warning|error):'");
  const lost = await operator.read(
    "comm -23 <(cut -d ' ' -f 1 acknowledged | sort) <(quorate ctl get --prefix --keys-only w/ | sort) | wc -l",
  );
  expect(lost).toBe("0");

  const drill = "quorate up --restore $OLD_BACKUP --exec 'quorate ctl get greeting --print-value-only'";
  await operator.type(`${bucket.join(" ")} ${drill} 2> /dev/null`, "hello");
  console.log(`restoring to ${await operator.read("echo $(($(date +%s) - MOMENT))")} s ago`);
  await operator.type(
    "quorate restore --time $(date -u -d @$MOMENT +%FT%TZ) --yes",
    "…Done: …3 of 3 members.",
  );
  await operator.type("quorate ctl get state --print-value-only", "before");
});

/** Makes a change, and prints how long it took, and how long the application had to wait at most. */
async function measure(operator: Terminal, name: string, change: () => Promise<void>): Promise<void> {
  const startMs = performance.now();
  await operator.type("BEFORE=$(wc -l < acknowledged)");
  await change();
  await operator.type("AFTER=$(wc -l < acknowledged)");
  await operator.type(`test $(wc -l < acknowledged) -gt $AFTER${WAIT}`);
  const lines = await operator.read("tail -n +$((BEFORE + 1)) acknowledged | cut -d ' ' -f 2");
  const times = lines.split("\n").map(Number);
  expect(times.length).toBeGreaterThan(1);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  console.log(`${name}: ${seconds} s, ${times.length} writes, the slowest took ${Math.max(...times)} ms`);
}
