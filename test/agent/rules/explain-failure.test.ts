import { expect, test } from "vitest";
import { explainFailure, hidesClientUrls } from "#agent/rules/explain-failure.ts";

test.for([
  ["http://a:2379: etcdserver: no leader", "the cluster has no leader", "lost-quorum"],
  ["only 1 of 3 voting members answers; http://a:2379: timeout", "the cluster has no leader", "lost-quorum"],
  ["https://a:2379: remote error: tls: bad certificate", "a certificate for the member API", "ETCDCTL_CERT"],
  [
    "cannot request https://a:2380/members: x509: certificate signed by unknown authority",
    "a peer certificate",
    "--peer-trusted-ca-file",
  ],
  [
    "http://a:2380 belongs to cluster 1, not to the token's cluster 2",
    "another cluster runs",
    "check the join URL",
  ],
  [
    "https://a:2379: unable to get local issuer certificate",
    "a certificate for the member API",
    "ETCDCTL_CACERT",
  ],
  ["http://0.0.0.0:2379: connection refused", "the members' client URLs", "--advertise-client-urls"],
  ["cannot request http://a:2380/members: connection refused", "cannot reach the cluster", "refused"],
] as const)("the failure %j is explained as %j, with its own remedy", ([failure, problem, remedy]) => {
  const { message } = explainFailure(failure);
  expect(message.startsWith(problem)).toBe(true);
  expect(message).toContain(remedy);
  expect(message.includes("quorum")).toBe(remedy === "lost-quorum");
});

test.for([
  ["http://10.0.0.1:2380", "http://0.0.0.0:2379", true],
  ["http://10.0.0.1:2380", "http://localhost:2379", true],
  ["http://10.0.0.1:2380", "unix://etcd:2379", true],
  ["http://10.0.0.1:2380", "http://127.example.com:2379", false],
  ["http://127.0.0.1:2380", "http://127.0.0.1:2379", false],
] as const)(
  "a member with the peer URL %s and the client URL %s hides from newcomers: %s",
  ([peer, client, hides]) => {
    expect(hidesClientUrls({ peerUrls: [peer], clientUrls: [client] })).toBe(hides);
  },
);
