/** Builds a real machine from a command line of `quorate join`, without starting anything. */
import type { Machine } from "#agent/machine.ts";
import { ChildProgram } from "#agent/member/process/child-program.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { type JoinCommand, readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { createMachine } from "#agent/system/real-machine.ts";
import { writeRevocationFile } from "#agent/tls/revocation-file.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { KEY } from "./backup/jobs/stored-machine.ts";

/** Nothing listens here. */
export const SERVICE = "http://127.0.0.1:1";

/** @param line The agent's flags, optionally followed by `--` and the member's command. */
export function readJoin(line: string, variables: Environment = {}): JoinCommand {
  const [own = [], argv = ["etcd"]] = line.split("-- ").map((part) => part.split(" ").filter(Boolean));
  const environment = {
    PATH: process.env["PATH"],
    QUORATE_JOIN_URL: formatJoinUrl(SERVICE, KEY),
    ...variables,
  };
  const flags = parseFlags(JOIN_FLAGS, own, environment);
  return readJoinCommand(flags, new EtcdCommand({ argv, environment }, flags.values), environment);
}

export function openMachine(command: JoinCommand): Machine {
  const program = new ChildProgram(command, silentLogger, writeRevocationFile);
  return createMachine(command.settings, program, silentLogger).machine;
}
