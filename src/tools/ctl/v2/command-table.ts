/** The command table of the v2 API. Flag names and defaults are those of etcdctl 3.4. */
import type { CommandSet } from "../command.ts";
import { time, toggle, valuesOf, word, words } from "../flags.ts";
import { COMMANDS } from "./commands.ts";
import { Session } from "./session.ts";

const FLAGS = {
  debug: toggle("print each request as a command line of curl"),
  "no-sync": toggle("ask the endpoints as they were given, not those that the members name"),
  output: word("how answers are printed: simple, extended, json", "simple", "o"),
  "discovery-srv": word("domain whose SRV records name the members", "", "D"),
  "discovery-srv-name": word("suffix of the service's name in those records"),
  "insecure-discovery": toggle("take members without TLS, too, from SRV records"),
  endpoints: words("URLs of members; without it http://127.0.0.1:2379 and http://127.0.0.1:4001", []),
  endpoint: words("an old name of --endpoints", []),
  peers: words("an old name of --endpoints", [], "C"),
  "cert-file": word("client certificate (PEM)"),
  "key-file": word("its private key (PEM)"),
  "ca-file": word("authority of the members' certificates (PEM); without it the system's"),
  username: word("NAME:PASSWORD, or NAME: then you are asked", "", "u"),
  timeout: time("how long a member may take to begin its answer", "2s"),
  "total-timeout": time("how long a command may take, if it does not follow something", "5s"),
};

/** Source: etcd `etcdctl/ctlv2/ctl.go@v3.4.23`; github.com/urfave/cli for unknown commands. */
export const V2: CommandSet<Session> = {
  flags: FLAGS,
  variables: [],
  commands: COMMANDS,
  open: (given, environment) => new Session(valuesOf(FLAGS, given), environment),
  close: (session) => session.close(),
  prefix: "",
  unknownCommandCode: 3,
  async explain(session, error) {
    const { explain } = await import("./explain.ts");
    return explain(session, error);
  },
};
