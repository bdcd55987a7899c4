/** The command table of the v3 API. Flag names and defaults are etcdctl's. */
import type { CommandSet } from "../command.ts";
import { ExitCode } from "../exit.ts";
import { time, toggle, valuesOf, word, words } from "../flags.ts";
import { COMMANDS } from "./commands.ts";
import { Session } from "./session.ts";

const FLAGS = {
  endpoints: words("members to ask: HOST:PORT, or URLs", ["127.0.0.1:2379"]),
  "discovery-srv": word("domain whose SRV records name the members", "", "d"),
  "discovery-srv-name": word("suffix of the service's name in those records"),
  "discovery-url": word("a cluster's discovery token: https://HOST/TOKEN; its members are asked"),
  "insecure-discovery": toggle("take members without TLS, too, from SRV records", true),
  "write-out": word("how answers are printed: simple, json, fields, table, protobuf", "simple", "w"),
  hex: toggle("print keys, values and ids in hexadecimal"),
  "command-timeout": time("how long a command may take, if it does not follow something", "5s"),
  "dial-timeout": time("how long logging in may take", "2s"),
  "keepalive-time": time("how often a quiet connection is tried", "2s"),
  "keepalive-timeout": time("when a connection that does not answer is given up", "6s"),
  cacert: word("authority of the members' certificates (PEM); without it the system's"),
  cert: word("client certificate (PEM)"),
  key: word("its private key (PEM)"),
  "insecure-transport": toggle("no TLS for endpoints without a scheme", true),
  "insecure-skip-tls-verify": toggle("take any certificate: for tests"),
  user: word("NAME:PASSWORD, or NAME: then you are asked"),
  password: word("password of --user"),
  debug: toggle("taken as etcdctl takes it; without effect"),
};

export const V3: CommandSet<Session> = {
  flags: FLAGS,
  variables: ["ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"],
  commands: COMMANDS,
  open: (given, environment) => new Session(valuesOf(FLAGS, given), new Set(given.keys()), environment),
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
