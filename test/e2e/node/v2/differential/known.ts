/** Deliberate differences from etcd 3.4, with reasons. A difference that no longer occurs must be removed. */

import type { KnownDifference } from "./lockstep.ts";
import type { RawRequest } from "./raw-request.ts";

const getPath = ({ target }: RawRequest): string => target.replace(/\?.*$/s, "");
const at =
  (path: string) =>
  (request: RawRequest): boolean =>
    getPath(request) === path;

const HEALTH: KnownDifference = {
  why: "/health gives the reason since etcd 3.5",
  matches: (request, { field, actual }) =>
    at("/health")(request) &&
    (field === "header content-length" || (field === "body" && actual === '{"health":"true","reason":""}')),
};
const VERSION: KnownDifference = {
  why: "/version names another version",
  matches: (request, { field, actual }) =>
    at("/version")(request) &&
    (field === "header content-length" ||
      (field === "body" && actual === '{"etcdserver":"3.5.16","etcdcluster":"3.5.0"}')),
};
const LOG_LEVEL: KnownDifference = {
  why: "/config/local/log is gone since etcd 3.5",
  matches: (request, { field, actual }) =>
    at("/config/local/log")(request) && (field !== "status" || actual === "404 Not Found"),
};

const METRICS: KnownDifference = {
  why: "/metrics names its escaping since etcd 3.5, and has other metrics",
  matches: (request, { field }) =>
    at("/metrics")(request) && (field === "header content-type" || field === "body"),
};

export const ETCD_35: readonly KnownDifference[] = [HEALTH, VERSION, LOG_LEVEL, METRICS];

const PARSER: KnownDifference = {
  why: "methods that no RFC names, and bytes above 7f in a request line, are refused before they are looked at: 400",
  matches: ({ method, target }) => method === "FOO" || method === "get" || /[\u0080-\u00ff]/.test(target),
};

const HUGE_INDEX: KnownDifference = {
  why: "an index beyond 2^53 - 1, which no store reaches, counts as that",
  matches: (_, { field, expected, actual }) =>
    (field === "body" &&
      expected.replaceAll(/\b(?:9007199254740993|18446744073709551615) !=/g, "9007199254740991 !=") ===
        actual) ||
    field === "header content-length",
};

const FAILED_TOTALS: KnownDifference = {
  why: "/metrics also has the counters of failures that etcd defines and never registers",
  matches: (request, { field, expected, actual }) =>
    at("/metrics")(request) &&
    field === "body" &&
    actual.replaceAll(/^.*(?:reads|writes)_failed_total.*\n/gm, "") === expected,
};

/** A node responds like etcd 3.4, but reports its version and health like etcd 3.5. */
export const QUORATE: readonly KnownDifference[] = [HEALTH, VERSION, PARSER, HUGE_INDEX, FAILED_TOTALS];
