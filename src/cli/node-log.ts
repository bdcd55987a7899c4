/** The log of a node: to several outputs at once, with a level that can change while it runs. */
import { EnvironmentError, messageOf } from "../lib/errors.ts";
import { createLogger, LOG_THRESHOLDS, type Logger, type LogThreshold } from "../lib/logger.ts";
import { type LogFile, openLogFile, type Rotation } from "./rotating-file.ts";

export interface NodeLog {
  readonly logger: Logger;
  /** `DEBUG` is `debug`. @returns false for what is no level, which changes nothing. */
  setLevel(level: string): boolean;
  close(): Promise<void>;
}

export interface NodeLogOptions {
  readonly logLevel: LogThreshold;
  /** `stderr`, `stdout`, `systemd/journal` (which reads standard error), or paths. */
  readonly logOutputs: readonly string[];
  /** Of the one file among the outputs. */
  readonly logRotation: Rotation | undefined;
}

type Output = Pick<LogFile, "write" | "close">;

/** @throws EnvironmentError log_file: it cannot be opened. */
export function openNodeLog(options: NodeLogOptions): NodeLog {
  let level = options.logLevel;
  const outputs = options.logOutputs.map((name) => openOutput(name, options.logRotation));
  const logger = createLogger(
    () => level,
    (line) => {
      for (const output of outputs) output.write(line);
    },
  );
  return {
    logger,
    setLevel(given) {
      const found = LOG_THRESHOLDS.find((each) => each === given.toLowerCase());
      if (found !== undefined) level = found;
      return found !== undefined;
    },
    async close() {
      await Promise.all(outputs.map((output) => output.close()));
    },
  };
}

function openOutput(name: string, rotation: Rotation | undefined): Output {
  const stream = (to: NodeJS.WriteStream): Output => ({
    write: (line) => to.write(line),
    close: () => Promise.resolve(),
  });
  if (name === "stdout") return stream(process.stdout);
  if (name === "stderr" || name === "systemd/journal") return stream(process.stderr);
  let file: LogFile;
  try {
    file = openLogFile(name, rotation);
  } catch (error) {
    const why = messageOf(error);
    throw new EnvironmentError("log_file", `cannot write the log to ${name}: ${why}; see --log-outputs`, {
      cause: error,
    });
  }
  return {
    // A full disk must not stop a node that has other outputs, or none of whose lines matters as much as itself.
    write: (line) => {
      try {
        file.write(line);
      } catch (error) {
        process.stderr.write(`cannot write the log to ${name}: ${String(error)}\n${line}`);
      }
    },
    close: () => file.close(),
  };
}
