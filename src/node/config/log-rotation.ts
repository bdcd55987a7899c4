/** `--log-rotation-config-json`, the settings of lumberjack that etcd takes. Pure. */
import { messageOf, RefusedError } from "../../lib/errors.ts";
import type { NodeConfig } from "./node-config.ts";

const MAX_SIZE_MB = 100;

/** @throws RefusedError log_rotation, in etcd's words. */
export function parseLogRotation(json: string): NonNullable<NodeConfig["logRotation"]> {
  const keys = new Map(Object.entries(parseObject(json)).map(([key, value]) => [key.toLowerCase(), value]));
  const number = (key: string): number => {
    const value = keys.get(key) ?? 0;
    if (typeof value === "number" && Number.isSafeInteger(value)) return Math.max(0, value);
    throw mismatch(key, value, "int");
  };
  const flag = (key: string): boolean => {
    const value = keys.get(key) ?? false;
    if (typeof value === "boolean") return value;
    throw mismatch(key, value, "bool");
  };
  return {
    maxSizeMb: number("maxsize") || MAX_SIZE_MB,
    maxAgeDays: number("maxage"),
    maxBackups: number("maxbackups"),
    localTime: flag("localtime"),
    compress: flag("compress"),
  };
}

function parseObject(json: string): object {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    const why = messageOf(error);
    throw new RefusedError("log_rotation", `improperly formatted log rotation config: ${why}`, {
      cause: error,
    });
  }
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw mismatch("the configuration", value, "object");
  return value;
}

function mismatch(key: string, value: unknown, expected: string): RefusedError {
  return new RefusedError(
    "log_rotation",
    `invalid log rotation config: json: cannot unmarshal ${JSON.stringify(value)} into ${key} of type ${expected}`,
  );
}
