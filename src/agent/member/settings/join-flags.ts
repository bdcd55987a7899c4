/** The flags of `quorate join`, which `quorate doctor` also reads. */

import { isIP } from "node:net";
import { BACKUP_FLAGS } from "#agent/backup/schedule-flags.ts";
import { DEFAULT_AGENT_PORT } from "#agent/rules/contact.ts";
import { parseMaintenanceWindow } from "#agent/rules/space.ts";
import { DISCOVERY_TLS_FLAGS } from "#discovery-api/client/discovery-tls-flags.ts";
import { joinUrlFlag, SECRET_FLAGS } from "#discovery-api/signed/secret-flags.ts";
import { ACCESS_FLAGS } from "#etcd-api/client/member-credentials.ts";
import { LEND_CERT_FLAG } from "#etcd-core/config/lend-certificate.ts";
import { adviseAsciiDomain } from "#lib/flags/ascii-domain.ts";
import {
  boolean,
  choice,
  duration,
  type FlagValues,
  integer,
  list,
  type MergedGroups,
  text,
  withoutVariable,
} from "#lib/flags/flags.ts";
import { NAME_SERVER_FLAG } from "#lib/flags/name-server-flag.ts";
import { parseHostPort } from "#lib/flags/parse-host-port.ts";
import { LOG_FORMAT_FLAG } from "#lib/log/log-format-flag.ts";

export type JoinValues = FlagValues<MergedGroups<typeof JOIN_FLAGS>>;

const WEEK_MS = 7 * 86_400_000;

export const JOIN_FLAGS = {
  Joining: {
    "join-url": joinUrlFlag(
      "join URL of the cluster; defaults to QUORATE_JOIN_URL, which other users cannot see",
    ),
    ...SECRET_FLAGS,
    discovery: text(
      "discovery URL of an open token, instead of a join URL; defaults to etcd's own --discovery or --discovery-token",
      "",
      "URL",
    ),
    "replace-after": duration(
      "how long a member must be silent or keep exiting, or a learner make no progress, before it is replaced",
      "5m",
      1000,
      WEEK_MS,
    ),
    "discovery-fallback": choice(
      "action to take if the cluster is full and no member is dead",
      ["proxy", "exit", "wait"],
      "exit",
    ),
    "proxy-lend-cert": LEND_CERT_FLAG,
    "join-only": boolean("only join a running cluster, and never create a new one; needs a join URL"),
    rejoin: boolean(
      "if the data is damaged, or belongs to another cluster or a removed member, move it aside and join as a new member; needs a join URL",
    ),
    "allow-less-protection": boolean(
      "join even if this member lacks the TLS or client authentication that the other members have",
    ),
    "agent-port": integer(
      "HTTPS port for the other agents and for `quorate status`; needs a join URL",
      DEFAULT_AGENT_PORT,
      1,
      65_535,
    ),
    "listen-status": {
      ...text(
        "address that serves /readyz, /safe-to-stop and the agent's /metrics over plain HTTP, such as 0.0.0.0:2385; needs a join URL",
        "",
        "HOST:PORT",
      ),
      fallback: undefined,
      parse: (given: string) => (given === "" ? undefined : parseHostPort(given)),
    },
    watchdog: duration(
      "restart the member if it hangs for this long, or exit if there is no join URL; 0s disables the check. Without this flag, systemd's WatchdogSec= applies",
      "0s",
      0,
      WEEK_MS,
    ),
    "exit-to-restart": boolean(
      "let `quorate restart` end this command, and not only its member; set it if a service manager starts the command again",
    ),
    "name-server": NAME_SERVER_FLAG,
    "dry-run": boolean("print what a start would do and why, without changing anything"),
  },
  "This machine": {
    address: text(
      "address, network or interface to advertise, and the only one to listen on; by default, advertise the address that routes to the cluster, and listen on all",
      "",
      "ADDRESS",
    ),
    // These two flags have no QUORATE_ variable: etcd has its own, and QUORATE_DATA_DIR already names the discovery
    // service's directory.
    name: withoutVariable(
      text(
        "name of the member, unless an etcd setting such as ETCD_NAME gives one; defaults to the host name",
        "",
        "NAME",
      ),
    ),
    "data-dir": withoutVariable(
      text(
        "data directory, unless an etcd setting such as ETCD_DATA_DIR gives one; defaults to NAME.etcd with --name, and otherwise to default.etcd",
        "",
        "DIR",
      ),
    ),
  },
  Certificates: {
    "tls-san": list(
      "more names or IP addresses for the certificate that clients see, such as a load balancer's",
      {
        placeholder: "HOST[,HOST]",
        each: parseCertificateHost,
      },
    ),
    revoked: list("serial numbers of client certificates to reject, as `quorate credentials` prints them", {
      placeholder: "SERIAL[,SERIAL]",
      each: parseSerial,
    }),
  },
  Backups: BACKUP_FLAGS,
  Space: {
    "manage-space": boolean(
      "defragment the member, and disarm the NOSPACE alarm once there is room; only with a join URL",
      true,
    ),
    "maintenance-window": {
      ...text(
        "daily time in UTC for routine defragmentations, such as 02:00-04:00; a nearly full database does not wait for it",
        "",
        "FROM-TO",
      ),
      fallback: undefined,
      parse: (given: string) => (given === "" ? undefined : parseMaintenanceWindow(given)),
    },
  },
  "Member API": ACCESS_FLAGS,
  "Discovery service": DISCOVERY_TLS_FLAGS,
  Logging: { "log-format": LOG_FORMAT_FLAG },
};

/** Parses an IP address, or a host name that may begin with a wildcard (RFC 5280 §4.2.1.6). */
function parseCertificateHost(given: string): string {
  const host = given.toLowerCase().replace(/^\[(.*)\]$|\.$/, "$1");
  const isName =
    host.length <= 253 && /^(?:\*\.)?(?:[\w-]{1,63}\.)*[\w-]{1,63}$/.test(host) && !/^[\d.]+$/.test(host);
  if (isName || (isIP(host) !== 0 && !host.includes("%"))) return host;
  throw new Error(
    adviseAsciiDomain(given) ?? "expected a host name or an IP address, without a scheme or a port",
  );
}

/** Parses a serial number in hex, also with the colons that OpenSSL prints. It has at most 20 bytes (RFC 5280 §4.1.2.2). */
function parseSerial(given: string): string {
  const digits = given.replaceAll(":", "").toLowerCase().replace(/^0+/, "");
  if (/^[0-9a-f]{1,40}$/.test(digits)) return digits;
  throw new Error("expected serial numbers in hex, which `quorate pki inspect FILE` shows");
}
