/** The command table of the v2 API. Flag names and defaults are those of etcdctl 3.4. */

import { boolean, text, withAlias, withShort } from "#lib/flags/flags.ts";
import { goDuration, goList } from "#lib/flags/go-values.ts";
import { valuesOf } from "#lib/flags/parse.ts";
import type { CommandTable } from "../command.ts";
import { COMMANDS } from "./commands.ts";
import { V2Session } from "./session.ts";

const FLAGS = {
  debug: boolean("print each request as a curl command"),
  "no-sync": boolean("use only the given endpoints, not the advertised client URLs"),
  output: withShort("o", text("output format: simple, extended or json", "simple")),
  "discovery-srv": withShort("D", text("domain whose SRV records list the client endpoints")),
  "discovery-srv-name": text("suffix of the SRV service name: _etcd-client-NAME._tcp"),
  "insecure-discovery": boolean("accept endpoints without TLS from SRV records"),
  endpoints: goList("client URLs; defaults to http://127.0.0.1:2379 and http://127.0.0.1:4001"),
  endpoint: goList("deprecated: use --endpoints"),
  peers: withShort("C", goList("deprecated: use --endpoints")),
  "cert-file": withAlias("cert", text("client certificate (PEM)")),
  "key-file": withAlias("key", text("private key for --cert-file (PEM)")),
  "ca-file": withAlias("cacert", text("CA bundle to verify members with, instead of the system's (PEM)")),
  username: withShort("u", text("NAME:PASSWORD, or NAME to prompt for the password")),
  timeout: goDuration("how long to wait for response headers", "2s"),
  "total-timeout": goDuration("timeout for a command, except long-running ones such as watch", "5s"),
};

/** Source: etcd `etcdctl/ctlv2/ctl.go@v3.4.23`; github.com/urfave/cli for unknown commands. */
export const V2_COMMAND_TABLE: CommandTable<V2Session> = {
  flags: FLAGS,
  variables: [],
  commands: COMMANDS,
  open: (given, environment) => new V2Session(valuesOf(FLAGS, given), environment),
  close: (session) => session.close(),
  prefix: "",
  unknownCommandCode: 3,
  async explain(session, error) {
    const { explain } = await import("./explain.ts");
    return explain(session, error);
  },
};
