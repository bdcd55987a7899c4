/** `PUT /config/local/log`, as in etcd 3.4. Source: etcd `etcdserver/api/etcdhttp/base.go` logHandleFunc. */
import { LOG_LEVELS, type Logger, type LogLevel } from "#lib/log/logger.ts";
import { type Handler, readJsonBody } from "../http/request.ts";
import { emptyResponse, messageError, methodNotAllowed } from "../http/response.ts";
import { findJsonField, isObject, parseFirstJsonValue } from "./json-value.ts";

/** For each of our log levels, the names, letters and numbers of the capnslog levels that map to it. */
const NAMES: Readonly<Record<LogLevel, readonly string[]>> = {
  error: ["CRITICAL", "C", "ERROR", "E", "0"],
  warn: ["WARNING", "W", "1"],
  info: ["NOTICE", "N", "2", "INFO", "I", "3"],
  debug: ["DEBUG", "D", "4", "TRACE", "T", "5"],
};

export function createLogLevelHandler(setLogLevel: (level: LogLevel) => void, logger: Logger): Handler {
  return async (request) => {
    if (request.method !== "PUT") return methodNotAllowed("PUT");
    const body = await readJsonBody(request);
    const json = body instanceof Buffer ? parseFirstJsonValue(body.toString()) : undefined;
    if (json !== null && !isObject(json)) return messageError(400, "Invalid json body");
    const given = findJsonField(json, "Level") ?? "";
    if (typeof given !== "string") return messageError(400, "Invalid json body");
    const level = LOG_LEVELS.find((each) => NAMES[each].includes(given.toUpperCase()));
    if (level === undefined) return messageError(400, `Invalid log level ${given}`);
    setLogLevel(level);
    logger.info("set the log level", { "log-level": level });
    return emptyResponse(204);
  };
}
