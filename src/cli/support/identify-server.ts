/** Finds out which server listens at a URL where a member's v3 API was expected, for `ctl` and `doctor`. */

import { Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";
import type { ServerProbe } from "./server-probe.ts";

export interface OtherServer {
  /** The code of doctor's finding. */
  readonly code: "endpoint_peer_port" | "endpoint_foreign" | "endpoint_proxy";
  /** Continues a sentence that begins with the server's address. */
  readonly what: string;
  readonly fix: string;
}

/** The client's errors for a server that answers with HTTP/1, or with HTTP/2 but not gRPC. */
const NOT_GRPC = /^Protocol error|^unexpected HTTP status code/;
/**
 * Matches a URL without special characters. A proxy's endpoints are printed and may be pasted into a shell, so any
 * others are left out.
 */
const PLAIN_URL = /"(https?:\/\/[\w.:[\]-]{1,260})"/g;
const ENDPOINTS_MAX = 9;
const REASON_LENGTH_MAX = 2000;
const USE_MEMBER = "use a member's client URL (--advertise-client-urls), usually on port 2379";

/**
 * Identifies the server at a URL. Returns undefined for a member, and for a server that cannot be identified in time.
 */
export async function identifyServer(url: string, probe: ServerProbe): Promise<OtherServer | undefined> {
  const fetchBody = async (path: string): Promise<string | undefined> => {
    const response = await probe.get(url, path);
    return response && (response.status === 200 ? response.body : "");
  };
  const [status, version, proxy = "", members = ""] = await Promise.all([
    probe.call(url, Maintenance.method.status, {}),
    ...["/version", "/v2/config/local/proxy", "/members"].map(fetchBody),
  ]);
  if (!(status instanceof RpcError)) return undefined;
  if (status.message.startsWith("proxy: this proxy is read-only"))
    return {
      code: "endpoint_proxy",
      what: "is a read-only proxy, which forwards no v3 calls",
      fix: USE_MEMBER,
    };
  if (members.startsWith('[{"id":'))
    return { code: "endpoint_peer_port", what: "is a peer port, not a client port", fix: USE_MEMBER };
  if (version?.startsWith('{"quorate":'))
    return {
      code: "endpoint_foreign",
      what: "is a discovery service, not a member",
      fix: `${USE_MEMBER}; \`quorate doctor\` and \`quorate ctl --discovery\` also take a discovery URL with its token`,
    };
  const { problem, advice } = parseJsonObject(proxy) ?? {};
  if (typeof problem === "string" && typeof advice === "string")
    return {
      code: "endpoint_proxy",
      what: `is a proxy that is not forwarding: ${toPrintable(truncate(problem, REASON_LENGTH_MAX))}`,
      fix: toPrintable(truncate(advice, REASON_LENGTH_MAX)),
    };
  if (/^\{"endpoints":(?:\[\]|null)/.test(proxy))
    return {
      code: "endpoint_proxy",
      what: "is a proxy that has not reached any member",
      fix: `check the proxy's log and that the members are running, or ${USE_MEMBER}`,
    };
  // Our own proxy serves the same page as etcd's, but it does forward gRPC.
  if (!NOT_GRPC.test(status.message) || version === undefined) return undefined;
  if (proxy.startsWith('{"endpoints":')) {
    const urls = Array.from(proxy.matchAll(PLAIN_URL), ([, each = ""]) => each).slice(0, ENDPOINTS_MAX);
    return {
      code: "endpoint_proxy",
      what: "is etcd's v2 proxy, which forwards only the v2 API",
      fix: urls.length === 0 ? USE_MEMBER : `use the members' endpoints: ${urls.toSorted().join(",")}`,
    };
  }
  const what = version.startsWith('{"etcdserver":')
    ? "serves etcd's HTTP API but not gRPC, like a reverse proxy or --listen-client-http-urls"
    : "is a web server that does not serve etcd's v3 API";
  return { code: "endpoint_foreign", what, fix: USE_MEMBER };
}
