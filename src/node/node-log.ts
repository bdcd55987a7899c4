/** A node's log, which has several outputs and a level that can change at run time. */
import { openSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { EnvironmentError, messageOf } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import {
  consoleLine,
  createLogger,
  LOG_THRESHOLDS,
  type Logger,
  type LogThreshold,
} from "#lib/log/logger.ts";
import type { NodeConfig } from "./config/node-config.ts";

export class NodeLog {
  readonly logger: Logger;
  #level: LogThreshold;

  /** @throws EnvironmentError log_file if a file cannot be opened. */
  constructor({
    logLevel,
    logFormat,
    logOutputs,
    enableLogRotation = false,
  }: Pick<NodeConfig, "logLevel" | "logFormat" | "logOutputs" | "enableLogRotation">) {
    this.#level = logLevel;
    const outputs = logOutputs.map((name) => openOutput(name, enableLogRotation));
    this.logger = createLogger(
      () => this.#level,
      (line) => {
        for (const write of outputs) write(line);
      },
      logFormat === "console" ? consoleLine : undefined,
    );
  }

  /** Ignores the case of `name`. Returns false, and changes nothing, for an unknown level. */
  setLevel(name: string): boolean {
    const level = LOG_THRESHOLDS.find((each) => each === name.toLowerCase());
    this.#level = level ?? this.#level;
    return level !== undefined;
  }
}

/** A file stays open until the process exits. Writes are synchronous, so an exit loses no line. */
function openOutput(name: string, enableLogRotation: boolean): (line: string) => void {
  if (name === "stdout") return (line) => process.stdout.write(line);
  if (name === "stderr" || name === "systemd/journal") return (line) => process.stderr.write(line);
  let file: number;
  try {
    if (enableLogRotation) makeDirectory(dirname(name), 0o755);
    // In append mode, writing continues at the start of the file after logrotate's copytruncate.
    file = openSync(name, "a", enableLogRotation ? 0o600 : 0o644);
  } catch (cause) {
    const message = `cannot write the log to ${name}: ${messageOf(cause)}; see --log-outputs`;
    throw new EnvironmentError("log_file", message, { cause });
  }
  return (line) => {
    try {
      writeSync(file, line);
    } catch (error) {
      // A full log disk must not stop the node.
      process.stderr.write(`cannot write the log to ${name}: ${String(error)}\n${line}`);
    }
  };
}
