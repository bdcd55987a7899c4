/** `quorate serve`: runs the discovery service until a signal arrives. */

import { flushCompileCache } from "node:module";
import { join } from "node:path";
import type { Writable } from "node:stream";
import { diagnoseZone } from "#cli/doctor/diagnose-zone.ts";
import { SignInLink } from "#discovery/access/sign-in-link.ts";
import { allowsSignInLink } from "#discovery/config/allows-sign-in-link.ts";
import {
  ACCEPTED_FLAGS,
  REGISTRY_FILE,
  readServeOptions,
  SERVE_FLAGS,
} from "#discovery/config/serve-flags.ts";
import { SHUTDOWN_DEADLINE_MS, startServing } from "#discovery/server.ts";
import { createServiceWording } from "#discovery/service-wording.ts";
import { checkOwner } from "#lib/files/check-owner.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { writeUnlessStalled } from "#lib/log/ignore-output-errors.ts";
import { selectLineFormat } from "#lib/log/log-format.ts";
import { createLogger } from "#lib/log/logger.ts";
import { type Command, printHelp } from "../support/command.ts";
import { formatManual } from "../support/manual.ts";
import { checkSpelling, listUnsetVariables } from "../support/misspelt-variables.ts";
import { waitForStopSignal } from "../support/stop-signal.ts";
import { SystemdNotifier } from "../support/systemd-notify.ts";

/** The time limit of each query with which the console checks a delegation. */
const DNS_TIMEOUT_MS = 5000;
/** How long the process may live on after the service has stopped, so that its last log lines can be written. */
const LINGER_MS = 1000;

const HELP = `quorate serve: run the discovery service

Usage: quorate serve [FLAGS]

The service does not start if an unknown QUORATE_ variable is within two edits of a setting that
you have not set, or is that setting's first words. Other unknown variables cause a warning.
`;

export const serve: Command = {
  help: HELP,
  examples: [
    "# Serve this machine: HTTP on 127.0.0.1:8087, DNS on 127.0.0.1:8053\nquorate serve",
    "# Serve other machines\nquorate serve --listen-http http://0.0.0.0:8087 --public-url http://10.0.1.5:8087",
    "# Serve the internet, with a certificate from Let's Encrypt\nquorate serve --public discovery.example.com --contact ops@example.com",
    "# Serve HTTPS with your own certificate\nquorate serve --listen-http https://0.0.0.0:443 --cert-file server.pem --key-file server.key",
  ],
  argumentWords: [],
  flags: SERVE_FLAGS,
  commonFlags: ["listen-http", "public-url", "data-dir", "listen-dns", "dns-zone", "public", "contact"],
  variableFlags: ACCEPTED_FLAGS,
  async run(argv, unknown) {
    // Check this first, because a misspelt variable also explains an error about a missing flag.
    const parsed = parseFlags(ACCEPTED_FLAGS, argv, process.env);
    const names = unknown.map(({ name }) => name);
    if (!parsed.help)
      checkSpelling(names, listUnsetVariables(ACCEPTED_FLAGS, parsed, process.env), process.env);
    const options = readServeOptions(argv, process.env);
    if (options === undefined) return printHelp(formatManual(serve));
    if (options.etcd === undefined)
      checkOwner(options.data, [options.data, join(options.data, REGISTRY_FILE)]);
    const signInLink = allowsSignInLink(options, process.stderr.isTTY) ? new SignInLink() : undefined;
    const format = selectLineFormat(options.logFormat, process.stderr, {
      wording: createServiceWording(options, signInLink),
      isDebug: () => options.logLevel === "debug",
    });
    const logger = createLogger(options.logLevel, createBatchedWriter(process.stderr), format).child({
      caller: "cli/commands/serve",
    });
    for (const { warning } of unknown) logger.warn(warning);
    // Handle signals before opening anything, so that a signal during start-up also stops the service gracefully.
    const stopping = waitForStopSignal((second) => {
      logger.warn({ signal: second }, "received a second signal; exiting immediately");
      process.exit(1);
    });
    const serving = await startServing(options, logger, {
      ownsProcess: true,
      signInLink,
      diagnoseZone: (zone) => diagnoseZone(zone, options.publicHost !== undefined, DNS_TIMEOUT_MS),
    });
    const systemd = new SystemdNotifier(process.env, logger);
    await systemd.notify("READY=1");
    // Otherwise the compile cache is written only if the process exits normally.
    flushCompileCache();
    const signal = await stopping;
    logger.info({ signal, "deadline-ms": SHUTDOWN_DEADLINE_MS }, "stopping: finishing requests in flight");
    await systemd.notify("STOPPING=1");
    await serving.close();
    logger.info("stopped");
    // Work that only reads, such as the console's DNS queries, must not delay a restart until it has timed out.
    setTimeout(() => process.exit(), LINGER_MS).unref();
    return 0;
  },
};

/**
 * Joins the log lines of one tick into one write, because a group commit logs hundreds of lines. Clients can fill the
 * log at will, so a full disk, a closed pipe or a stalled reader must only lose lines, and not stop the service.
 */
function createBatchedWriter(stream: Writable): (text: string) => void {
  let pending = "";
  const flush = (): void => {
    if (pending !== "") writeUnlessStalled(stream, pending);
    pending = "";
  };
  stream.on("error", () => {});
  process.once("exit", flush);
  return (text) => {
    if (pending === "") process.nextTick(flush);
    pending += text;
  };
}
