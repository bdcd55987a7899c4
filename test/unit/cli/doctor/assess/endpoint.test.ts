/** Findings for members that do not respond name the symptom and a command to run. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { assessEndpoint } from "#cli/doctor/assess/endpoint.ts";
import type { OtherServer } from "#cli/support/identify-server.ts";
import { MemberSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import type { ProbeResult } from "#net/client/probe-connection.ts";

const URL = "http://10.0.0.1:2379";
const MEMBER = create(MemberSchema, { ID: 0xabcn, name: "infra1", clientURLs: [URL] });

/** Returns the finding as `CODE: what; fix`. */
function findingText(connection: ProbeResult, reason = "", other?: OtherServer): string | undefined {
  const endpoint = {
    url: URL,
    connection,
    status: undefined,
    reason,
    other,
    serves: false,
    metrics: new Map<string, number>(),
    clock: undefined,
  };
  const [found] = assessEndpoint({
    endpoint,
    member: MEMBER,
    isAutoTls: false,
    now: new Date(),
  });
  return found && `${found.code}: ${found.what}; ${found.fix}`;
}

const CONNECTED: ProbeResult = { type: "connected", shown: undefined, answer: "" };

test.for<[connection: ProbeResult, ...parts: string[]]>([
  [
    { type: "refused" },
    "member_unreachable: nothing is listening at infra1",
    "if it exits, run `quorate doctor",
  ],
  [{ type: "silent" }, "member_unreachable: the connection to infra1", "firewall"],
  [{ type: "unresponsive" }, "endpoint_mute: infra1", "does not respond; check in the member's log"],
  [{ type: "unknownHost" }, "endpoint_nameless: the host of infra1", "--advertise-client-urls"],
  [{ type: "tls" }, "endpoint_scheme: infra1", "use https://10.0.0.1:2379 with --cacert"],
  [
    { type: "failed", reason: "broken pipe" },
    "endpoint_failed: the connection to infra1",
    "failed: broken pipe",
  ],
])("doctor explains the connection result %j", ([connection, ...parts]) => {
  for (const part of parts) expect(findingText(connection)).toContain(part);
});

test("doctor explains a server that is not a member's client endpoint", () => {
  expect(findingText(CONNECTED, "unknown service etcdserverpb.Maintenance")).toContain(
    "endpoint_foreign: http://10.0.0.1:2379 is not an etcd endpoint",
  );
  expect(findingText(CONNECTED, "too late")).toContain("endpoint_unwilling: ");
  const other = { code: "endpoint_peer_port", what: "is a peer port", fix: "use the client port" } as const;
  expect(findingText(CONNECTED, "Protocol error", other)).toBe(
    "endpoint_peer_port: http://10.0.0.1:2379 is a peer port; use the client port",
  );
});
