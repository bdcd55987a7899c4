/** `PUT /config/local/log`, as in etcd 3.4. Source: etcd `etcdserver/api/etcdhttp/base.go` logHandleFunc. */
import type { Logger, LogLevel } from "#lib/log/logger.ts";
import { type Handler, readJsonBody } from "../http/request.ts";
import { emptyResponse, messageError, methodNotAllowed } from "../http/response.ts";
import { fieldOf, firstJsonValue, isObject } from "./json-value.ts";

/** Maps the names, letters and numbers of capnslog's levels to the nearest log level. */
const LEVELS: ReadonlyMap<string, LogLevel> = new Map<string, LogLevel>([
  ["CRITICAL", "error"],
  ["C", "error"],
  ["ERROR", "error"],
  ["E", "error"],
  ["0", "error"],
  ["WARNING", "warn"],
  ["W", "warn"],
  ["1", "warn"],
  ["NOTICE", "info"],
  ["N", "info"],
  ["2", "info"],
  ["INFO", "info"],
  ["I", "info"],
  ["3", "info"],
  ["DEBUG", "debug"],
  ["D", "debug"],
  ["4", "debug"],
  ["TRACE", "debug"],
  ["T", "debug"],
  ["5", "debug"],
]);

export function createLogLevel(setLogLevel: (level: LogLevel) => void, logger: Logger): Handler {
  return async (request) => {
    if (request.method !== "PUT") return methodNotAllowed("PUT");
    const body = await readJsonBody(request);
    const json = body instanceof Buffer ? firstJsonValue(body.toString()) : undefined;
    if (json !== null && !isObject(json)) return messageError(400, "Invalid json body");
    const given = fieldOf(json, "Level") ?? "";
    if (typeof given !== "string") return messageError(400, "Invalid json body");
    const level = LEVELS.get(given.toUpperCase());
    if (level === undefined) return messageError(400, `Invalid log level ${given}`);
    setLogLevel(level);
    logger.info("set the log level", { "log-level": level });
    return emptyResponse(204);
  };
}
