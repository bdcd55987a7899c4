/** The command table of the v2 API. Flag names and defaults are those of etcdctl 3.4. */

import { boolean, text, withShort } from "../../../lib/flags/flags.ts";
import { goDuration, goList } from "../../../lib/flags/go-values.ts";
import { valuesOf } from "../../../lib/flags/parse.ts";
import type { CommandTable } from "../command.ts";
import { COMMANDS } from "./commands.ts";
import { V2Session } from "./session.ts";

const FLAGS = {
  debug: boolean("print each request as a command line of curl"),
  "no-sync": boolean("ask the endpoints as they were given, not those that the members name"),
  output: withShort("o", text("how answers are printed: simple, extended, json", "simple")),
  "discovery-srv": withShort("D", text("domain whose SRV records name the members")),
  "discovery-srv-name": text("suffix of the service's name in those records"),
  "insecure-discovery": boolean("also accept members without TLS from SRV records"),
  endpoints: goList("URLs of members; without it http://127.0.0.1:2379 and http://127.0.0.1:4001"),
  endpoint: goList("an old name of --endpoints"),
  peers: withShort("C", goList("an old name of --endpoints")),
  "cert-file": text("client certificate (PEM)"),
  "key-file": text("its private key (PEM)"),
  "ca-file": text("authority of the members' certificates (PEM); without it the system's"),
  username: withShort("u", text("NAME:PASSWORD, or NAME: then you are asked")),
  timeout: goDuration("how long a member may take to begin its answer", "2s"),
  "total-timeout": goDuration("how long a command may take, if it does not follow something", "5s"),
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
