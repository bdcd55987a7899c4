import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { openClusterAccess, readEtcdctlCredentials } from "#agent/member/cluster-access.ts";
import { PeerProbe } from "#agent/member/peer-probe.ts";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";

/** A long timeout, because a server that stalls on a busy machine looks paused for a moment. */
const PATIENT = { timeout: 60_000 };

async function listenAsMember(server: Server, scheme: string) {
  server.on("connection", (socket: Socket) => socket.on("error", () => undefined).unref());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const peerUrls = [`${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`];
  return { id: "1", name: "b", peerUrls, clientUrls: [], isLearner: false };
}

async function createStateProbe(
  server: Server,
  scheme: string,
  ...flags: string[]
): Promise<() => Promise<string>> {
  const config = buildNodeConfig(...flags);
  const probe = new PeerProbe(
    openClusterAccess(config, readEtcdctlCredentials({})),
    new AbortController().signal,
  );
  // Stub the request for the member list. It fails in every case anyway, but for a paused member only after a timeout.
  vi.spyOn(probe, "readMemberLists").mockResolvedValue([]);
  const member = await listenAsMember(server, scheme);
  return async () => (await probe.probeMember(member, "1")).state;
}

test("a server with another CA's certificate at a member's address is not that member", async () => {
  const { certFile, keyFile } = makeAuthority().issue("stranger");
  const server = createTlsServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, (socket) =>
    socket.on("error", () => undefined).end(),
  );
  await expect
    .poll(
      await createStateProbe(server, "https", `--peer-trusted-ca-file=${makeAuthority().caFile}`),
      PATIENT,
    )
    .toBe("gone");
});

test("a web server at a member's address is not that member", async () => {
  await expect
    .poll(
      await createStateProbe(
        createHttpServer((_, response) => response.writeHead(404).end()),
        "http",
      ),
      PATIENT,
    )
    .toBe("gone");
});

test("a TLS member that accepts connections and sends nothing counts as paused", async () => {
  await expect.poll(await createStateProbe(createServer(), "https"), PATIENT).toBe("listening");
});

test("peer traffic comes from the member's agent, and from its client URL only if the agent is silent", async () => {
  const metrics = 'etcd_server_id{server_id="1"} 1\netcd_network_peer_received_bytes_total{From="2"} 5\n';
  const member = await listenAsMember(
    createHttpServer((_, response) => response.end(metrics)),
    "http",
  );
  const read = async (status: Pick<MachineStatus, "member"> | undefined) => {
    const access = openClusterAccess(buildNodeConfig(), readEtcdctlCredentials({}));
    const probe = new PeerProbe(access, new AbortController().signal, () =>
      Promise.resolve(status as MachineStatus),
    );
    const traffic = await probe.readTraffic([{ ...member, clientUrls: member.peerUrls }]);
    return traffic.get("1")?.receivedBytes.get("2");
  };
  expect(
    await read({ member: { role: "leader", traffic: { receivedBytes: { 2: 7 }, sendFailures: {} } } }),
  ).toBe(7);
  expect(await read(undefined)).toBe(5);
});
