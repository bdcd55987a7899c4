/** A node's log, which has several outputs and a level that can change at run time. */
import { openSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { isatty } from "node:tty";
import type { Logger } from "pino";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import type { EarlyLogger } from "#etcd-core/config/read-node-config.ts";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { hideSecrets, hideUrlSecrets } from "#lib/hide-secrets.ts";
import { selectLineFormat } from "#lib/log/log-format.ts";
import { LOG_FORMATS } from "#lib/log/log-format-flag.ts";
import { createLogger, createLoggerWithSink } from "#lib/log/logger.ts";
import { createNodeWording } from "./node-wording.ts";

interface Output {
  readonly isTTY: boolean;
  readonly write: (line: string) => void;
}

/**
 * Creates the logger that writes to standard error while the settings are read. It switches to the configured format as
 * soon as that is known.
 */
export function createEarlyLogger(): EarlyLogger {
  const select = (name: string) =>
    selectLineFormat(LOG_FORMATS.find((each) => each === name) ?? "auto", process.stderr, {
      wording: createNodeWording(),
    });
  let format = select(process.env["ETCD_LOG_FORMAT"] ?? "");
  const logger = createLogger("info", undefined, (entry) => hideSecrets(format(entry))).child({
    caller: "etcd-core/config",
  });
  const useFormat = (name: string): void => {
    format = select(name);
  };
  return Object.assign(logger, { useFormat });
}

/**
 * Setting the logger's `level` also changes the level of its children.
 * @throws EnvironmentError log_file if a file cannot be opened.
 */
export function createNodeLogger({
  logLevel,
  logFormat = "auto",
  logOutputs,
  enableLogRotation = false,
}: Pick<NodeConfig, "logLevel" | "logFormat" | "logOutputs" | "enableLogRotation">): Logger {
  const isDebug = (): boolean => logger.isLevelEnabled("debug");
  const outputs = logOutputs.map((name) => {
    const output = openOutput(name, enableLogRotation);
    return {
      ...output,
      format: selectLineFormat(logFormat, output, { wording: createNodeWording(), isDebug }),
    };
  });
  const logger = createLoggerWithSink(logLevel, (entry) => {
    for (const { format, write } of outputs) {
      const text = hideUrlSecrets(format(entry));
      if (text !== "") write(text);
    }
  });
  return logger;
}

/** A file stays open until the process exits. Writes are synchronous, so an exit loses no line. */
function openOutput(name: string, enableLogRotation: boolean): Output {
  if (name === "stdout" || name === "stderr")
    return { isTTY: process[name].isTTY, write: (line) => process[name].write(line) };
  if (name === "systemd/journal") return { isTTY: false, write: (line) => process.stderr.write(line) };
  let file: number;
  try {
    if (enableLogRotation) makeDirectory(dirname(name), 0o755);
    // In append mode, writing continues at the start of the file after logrotate's copytruncate.
    file = openSync(name, "a", enableLogRotation ? 0o600 : 0o644);
  } catch (cause) {
    throw new EnvironmentError("log_file", `cannot write the log to ${name}: ${getErrorMessage(cause)}`, {
      advice: "see --log-outputs",
      cause,
    });
  }
  const write = (line: string): void => {
    try {
      writeSync(file, line);
    } catch (error) {
      // A full log disk must not stop the node.
      process.stderr.write(`cannot write the log to ${name}: ${String(error)}\n${line}`);
    }
  };
  return { isTTY: isatty(file), write };
}
