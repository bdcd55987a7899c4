/** The flags that every command accepts. Their names and defaults are etcdctl's. */

import { DISCOVERY_TLS_FLAGS } from "#discovery-api/client/discovery-tls-flags.ts";
import { joinUrlFlag, rejectEmpty, SECRET_FLAGS } from "#discovery-api/signed/secret-flags.ts";
import { MEMBER_TLS_FLAGS } from "#etcd-api/client/member-tls-flags.ts";
import {
  boolean,
  choice,
  type FlagValues,
  QUORATE_PREFIX,
  text,
  withAlias,
  withChoices,
  withFormerName,
  withShort,
  withVariablePrefix,
} from "#lib/flags/flags.ts";
import { goDecimal, goDuration, goList } from "#lib/flags/go-values.ts";
import { NAME_SERVER_FLAG } from "#lib/flags/name-server-flag.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { FORMAT_NAMES, OUTPUT_VERSIONS } from "./printers/output-style.ts";

const ENDPOINTS = goList("client endpoints, as HOST:PORT or URLs", ["127.0.0.1:2379"]);
const DISCOVERY_SRV = text("domain whose SRV records list the client endpoints", "", "DOMAIN");
const USER = text("NAME:PASSWORD, or NAME to prompt for the password", "", "NAME[:PASSWORD]");

/**
 * Most flags have an environment variable. For example, `--write-out` has `ETCDCTL_WRITE_OUT`. The aliases and the former
 * names are those of etcdctl 2, which many guides still use.
 */
export const GLOBAL_FLAGS = {
  endpoints: withAlias("C", withFormerName("endpoint", withFormerName("peers", ENDPOINTS))),
  "discovery-srv": withAlias("D", withShort("d", DISCOVERY_SRV)),
  "discovery-srv-name": text("suffix of the SRV service name: _etcd-client-NAME._tcp", "", "NAME"),
  "name-server": NAME_SERVER_FLAG,
  discovery: {
    ...text("discovery URL of the cluster, to look up its members", "", "URL"),
    parse: rejectEmpty,
  },
  "join-url": joinUrlFlag("join URL of the cluster; without endpoints, it defaults to QUORATE_JOIN_URL"),
  ...withVariablePrefix(QUORATE_PREFIX, { ...SECRET_FLAGS, ...DISCOVERY_TLS_FLAGS }),
  "insecure-discovery": boolean(
    "accept discovered endpoints without TLS; unless you set it, they are accepted only if no TLS flag is set",
  ),
  "write-out": withShort(
    "w",
    withChoices(FORMAT_NAMES, text("output format: simple, json, fields, table or protobuf", "simple")),
  ),
  hex: boolean("print keys, values and IDs in hexadecimal"),
  "output-version": choice(
    "etcdctl release to print like; auto is 3.5, plus the fields that newer members send",
    OUTPUT_VERSIONS,
    "auto",
  ),
  "max-request-bytes": goDecimal("maximum size of a request, in bytes; 0 means 2 MiB"),
  "max-recv-bytes": goDecimal("maximum size of a response, in bytes; 0 is unlimited"),
  "command-timeout": withAlias(
    "total-timeout",
    goDuration("timeout for a command, except long-running ones such as watch", "5s"),
  ),
  "dial-timeout": withAlias("timeout", goDuration("timeout for logging in", "2s")),
  "keepalive-time": goDuration("how often to ping an idle connection", "2s"),
  "keepalive-timeout": goDuration("how long to wait for a ping response before disconnecting", "6s"),
  cacert: withFormerName("ca-file", MEMBER_TLS_FLAGS.cacert),
  cert: withFormerName("cert-file", MEMBER_TLS_FLAGS.cert),
  key: withFormerName("key-file", MEMBER_TLS_FLAGS.key),
  "insecure-transport": boolean("allow plaintext to endpoints without a scheme", true),
  "insecure-skip-tls-verify": boolean("do not verify the members' certificates (for testing only)"),
  user: withAlias("u", withFormerName("username", USER)),
  password: text("password for --user", "", "PASSWORD"),
  "auth-jwt-token": { ...text("auth token to send instead of logging in with --user"), isVerbatim: true },
  debug: boolean("no effect; accepted for compatibility with etcdctl"),
  "no-sync": boolean("no effect; accepted for compatibility with etcdctl 2"),
};

/** Times are in milliseconds. */
export type GlobalValues = FlagValues<typeof GLOBAL_FLAGS>;

/** The global flags of one command, and where they came from. */
export interface CtlInvocation {
  readonly values: GlobalValues;
  /** The names of the flags set on the command line or in the environment. */
  readonly given: ReadonlySet<string>;
  /** The names of the flags set on the command line. */
  readonly typed: ReadonlySet<string>;
  readonly environment: Environment;
}
