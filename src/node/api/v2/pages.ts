/** The small pages: `/version`, `/v2/machines`, `/v2/stats/*`. Source: etcd `v2http/client.go`, `etcdhttp/version.go`. */

import type { Logger } from "../../../lib/logger.ts";
import { ETCD_VERSION } from "../../../wire/proto/etcd-version.ts";
import { jsonAnswer, messageError, methodNotAllowed, plainError, textAnswer } from "../http/answer.ts";
import type { Handler } from "../http/exchange.ts";
import type { NodePort } from "./node-port.ts";

export function createVersion(node: NodePort): Handler {
  return ({ method }) => {
    if (method !== "GET") return methodNotAllowed("GET");
    const cluster = node.clusterVersion ?? "not_decided";
    return jsonAnswer(200, `{"etcdserver":"${ETCD_VERSION}","etcdcluster":"${cluster}"}`);
  };
}

/** All members' client URLs, sorted. */
export function createMachines(node: NodePort): Handler {
  return ({ method }) => {
    if (method !== "GET" && method !== "HEAD") return methodNotAllowed("GET,HEAD");
    const urls = node.members.flatMap(({ clientUrls }) => clientUrls);
    return textAnswer(urls.toSorted().join(", "));
  };
}

/** @param read Undefined is for the leader to say, and this is another member. */
export function createStats(read: () => string | undefined): Handler {
  return ({ method }) => {
    if (method !== "GET") return methodNotAllowed("GET");
    const body = read();
    return body === undefined ? messageError(403, "not current leader") : jsonAnswer(200, body);
  };
}

/** Answers `/v2/*` without `--enable-v2`. The status and the first line are etcd's. */
export function createV2Disabled(logger: Logger): Handler {
  const advice = "the v2 API is disabled; start the members with --enable-v2, or use the v3 API";
  let isLogged = false;
  return (exchange) => {
    if (!isLogged)
      logger.warn(`rejected a request: ${advice}`, { "user-agent": exchange.header("user-agent") });
    isLogged = true;
    return plainError(404, `404 page not found\n${advice}`);
  };
}
