import { expect, test } from "vitest";
import { classifyClientFailure, classifyPeerFailure } from "#agent/member/cluster-access.ts";
import { explainAccessFailure, hidesClientUrls } from "#agent/rules/membership/explain-access-failure.ts";
import { WrongMemberError } from "#etcd-api/client/member-connection.ts";

const classifyClient = (message: string, url = "https://a:2379") =>
  classifyClientFailure(new Error(message), url);
const classifyPeer = (message: string) =>
  classifyPeerFailure(new Error(message, { cause: new Error(message) }));
const MINORITY = { cause: "minority", text: "only 1 of 3 voting members answers" } as const;

test.for([
  [[classifyClient("etcdserver: no leader")], "no_leader", "lost-quorum"],
  [[MINORITY, classifyClient("timeout")], "no_leader", "quorate status"],
  [[MINORITY, classifyPeer("certificate has expired")], "certificate_rejected", "--peer-cert-file"],
  [[classifyClient("remote error: tls: bad certificate")], "certificate_rejected", "ETCDCTL_CERT"],
  [[classifyClient("unable to get local issuer certificate")], "certificate_rejected", "ETCDCTL_CACERT"],
  [[{ cause: "other-cluster", text: "cluster 1" }], "other_cluster", "check the join URL"],
  [[classifyClient("connection refused", "http://0.0.0.0:2379")], "wrong_address", "--advertise-client-urls"],
  [[classifyClientFailure(new WrongMemberError("member 8"))], "wrong_address", "--advertise-client-urls"],
  [[classifyPeer("connection refused")], "unavailable", "refused"],
] as const)("the failures %j get the code %s, with its own remedy", ([failures, code, remedy]) => {
  const error = explainAccessFailure(failures);
  expect(error.code).toBe(code);
  expect(error.message).toContain(remedy);
  expect(error.message.includes("quorum")).toBe(remedy === "lost-quorum");
});

test.for([
  ["http://10.0.0.1:2380", "http://0.0.0.0:2379", true],
  ["http://10.0.0.1:2380", "http://localhost:2379", true],
  ["http://10.0.0.1:2380", "unix://etcd:2379", true],
  ["http://10.0.0.1:2380", "http://127.example.com:2379", false],
  ["http://127.0.0.1:2380", "http://127.0.0.1:2379", false],
] as const)(
  "a member with the peer URL %s and the client URL %s hides from newcomers: %s",
  ([peerUrl, clientUrl, hides]) => {
    expect(hidesClientUrls({ peerUrls: [peerUrl], clientUrls: [clientUrl] })).toBe(hides);
  },
);

test("one reachable client URL is enough, and one reachable peer URL makes it necessary", () => {
  const both = ["http://localhost:1", "http://10.0.0.1:1"];
  expect(hidesClientUrls({ peerUrls: both, clientUrls: both })).toBe(false);
  expect(hidesClientUrls({ peerUrls: both, clientUrls: ["http://localhost:1"] })).toBe(true);
});

test("an explanation shows every failure", () => {
  expect(explainAccessFailure([MINORITY, { cause: "unreachable", text: "timeout" }]).problem).toBe(
    "the cluster has no leader that this machine can reach: only 1 of 3 voting members answers; timeout",
  );
});
