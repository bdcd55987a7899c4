/** Runs systemd-resolved with the commands of deploy/dns/resolved-forward.service, without booting a machine. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { copyDeployFile, DEPLOY } from "./files.ts";

const CACHE = join(DEPLOY, "../.cache");
export const RESOLVED_PLACES = ["/lib/systemd", CACHE];
export const resolvedTools = requireBoth(
  findProgram("resolvectl", [CACHE]),
  requireBoth(findProgram("dbus-daemon"), findProgram("dnsmasq")),
);

const BUS = `<busconfig><listen>unix:path=/run/dbus/system_bus_socket</listen>
<policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`;

/** Provides what systemd-resolved expects on a machine, including a link whose name server comes from systemd-networkd. */
const MACHINE = `set -e
mount --bind "$FILES" /etc/systemd
mount --bind "$FILES/passwd" /etc/passwd
mount --bind "$FILES/group" /etc/group
mount --bind "$FILES/stub.conf" /etc/resolv.conf
mount -t tmpfs tmpfs /run
mkdir -p /run/dbus /run/systemd/resolve /run/systemd/netif/links
ln -s "$FILES" /run/dnssec-trust-anchors.d
ip link add uplink index 77 up type veth peer name beyond
ip address add 192.0.2.9/24 dev uplink
ip link set beyond up
printf 'ADMIN_STATE=configured\\nOPER_STATE=routable\\nDNS=%s\\n' "$UPSTREAM" > /run/systemd/netif/links/77
dbus-daemon --config-file="$FILES/bus.conf" --fork
"$0" &
until resolvectl dns > /dev/null 2>&1; do sleep 0.1; done`;

export const FORWARDING = /the zone is forwarded/;

interface ResolvedOptions {
  /** The name server of the machine's network. */
  readonly upstream: string;
  /** Lines for resolved.conf. */
  readonly settings: string;
  readonly replaced?: Readonly<Record<string, string>>;
}

/** Returns a command that prints `FORWARDING`, and before that the resolv.conf that Docker and the kubelet hand out. */
export function prepareResolved(
  lab: Lab,
  resolved: string,
  { upstream, settings, replaced }: ResolvedOptions,
): readonly [string, ...string[]] {
  mkdirSync(join(lab.dir, "resolved.conf.d"));
  const files = {
    "resolved.conf.d/machine.conf": `[Resolve]\n${settings}\n`,
    passwd: "root:x:0:0::/:/bin/false\nsystemd-resolve:x:0:0::/:/bin/false\nnobody:x:0:0::/:/bin/false\n",
    group: "systemd-resolve:x:0:\n",
    "bus.conf": BUS,
    "stub.conf": "nameserver 127.0.0.53\n",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(lab.dir, name), text);
  const unit = readFileSync(copyDeployFile(lab, "dns/resolved-forward.service", replaced), "utf8");
  const commands = unit.replaceAll("\\\n", "").match(/(?<=^(?:Environment|ExecStart\w*)=).*/gm) ?? [];
  const report = ["cat /run/systemd/resolve/resolv.conf", `echo ${FORWARDING.source}`, "wait"];
  const script = [MACHINE, ...commands, ...report].join("\n");
  const tools = resolvedTools.type === "found" ? resolvedTools.value.flat().map(dirname) : [];
  const PATH = [process.env["PATH"], ...tools].join(":");
  // The daemons leave their parent, and the PID namespace ends them with it.
  const isolate = ["unshare", "--mount", "--pid", "--kill-child", "--mount-proc"];
  return [
    "env",
    `PATH=${PATH}`,
    `FILES=${lab.dir}`,
    `UPSTREAM=${upstream}`,
    ...isolate,
    "sh",
    "-c",
    script,
    resolved,
  ];
}
