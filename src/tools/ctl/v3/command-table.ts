/** The command table of the v3 API. Flag names and defaults are etcdctl's. */

import { boolean, text, withShort } from "../../../lib/flags/flags.ts";
import { goDuration, goList } from "../../../lib/flags/go-values.ts";
import { valuesOf } from "../../../lib/flags/parse.ts";
import type { CommandTable } from "../command.ts";
import { ExitCode } from "../exit.ts";
import { COMMANDS } from "./commands.ts";
import { V3Session } from "./session.ts";

const FLAGS = {
  endpoints: goList("members to ask: HOST:PORT, or URLs", ["127.0.0.1:2379"]),
  "discovery-srv": withShort("d", text("domain whose SRV records name the members")),
  "discovery-srv-name": text("suffix of the service's name in those records"),
  "discovery-url": text("a cluster's discovery token: https://HOST/TOKEN; its members are asked"),
  "insecure-discovery": boolean("also accept members without TLS from SRV records", true),
  "write-out": withShort(
    "w",
    text("how answers are printed: simple, json, fields, table, protobuf", "simple"),
  ),
  hex: boolean("print keys, values and ids in hexadecimal"),
  "command-timeout": goDuration("how long a command may take, if it does not follow something", "5s"),
  "dial-timeout": goDuration("how long logging in may take", "2s"),
  "keepalive-time": goDuration("how often a quiet connection is tried", "2s"),
  "keepalive-timeout": goDuration("when a connection that does not answer is given up", "6s"),
  cacert: text("authority of the members' certificates (PEM); without it the system's"),
  cert: text("client certificate (PEM)"),
  key: text("its private key (PEM)"),
  "insecure-transport": boolean("no TLS for endpoints without a scheme", true),
  "insecure-skip-tls-verify": boolean("take any certificate: for tests"),
  user: text("NAME:PASSWORD, or NAME: then you are asked"),
  password: text("password of --user"),
  debug: boolean("taken as etcdctl takes it; without effect"),
};

export const V3_COMMAND_TABLE: CommandTable<V3Session> = {
  flags: FLAGS,
  variables: ["ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"],
  commands: COMMANDS,
  open: (given, environment) => new V3Session(valuesOf(FLAGS, given), new Set(given.keys()), environment),
  close: (session) => session.close(),
  prefix: "Error: ",
  unknownCommandCode: ExitCode.error,
  async explain(session, error) {
    const { RpcError } = await import("../../../wire/proto/rpc-error.ts");
    if (!(error instanceof RpcError)) return undefined;
    const { hintFor, textOf } = await import("./explain.ts");
    const message = textOf(error);
    return { message, hint: await hintFor(session, message) };
  },
};
