/** A node with TLS and with users, beside etcd. */

import { checkAtLeast } from "#bench/load/check.ts";
import { GrpcConnection } from "#bench/load/grpc-connection.ts";
import { call } from "#bench/load/v3-calls.ts";
import { Auth } from "#etcd-api/proto/gen/rpc_pb.ts";
import { listNodes, prepare, prepareCertificate, startMember } from "../contenders.ts";
import type { Group, Measure } from "../group.ts";
import { repeatCalls, type Server, timeClients } from "../measures.ts";
import { CLIENTS, getOnNewConnections, getSmall, V3_REQUESTS, withKeys } from "../requests.ts";

const PASSWORD = "benchmark";

type Protected = Server & { readonly token: string };

export async function compareSecure(group: Group): Promise<void> {
  const certificate = prepareCertificate(group);
  const nodes = withKeys(listNodes(group, "v3", (kind) => startMember(group, kind, certificate)));
  for (const [title, measure] of Object.entries(V3_REQUESTS))
    await group.compare({ title: `TLS ${title}` }, nodes, measure);
  await group.compare({ title: "TLS handshake and get" }, nodes, getOnNewConnections);

  const withUsers = prepare(nodes, enableAuth);
  await group.compare(
    { title: `get with a token, ${CLIENTS} clients` },
    withUsers,
    repeatCalls(CLIENTS, getSmall),
  );
  await group.compare(
    { title: "repeated login" },
    withUsers,
    repeatCalls(2, (connection) => logIn(connection, "root")),
  );
  await group.compare({ title: "first login" }, withUsers, logInNewUser(group));
}

async function enableAuth(server: Server): Promise<Protected> {
  using connection = await GrpcConnection.open(server.url);
  await call(connection, Auth.method.userAdd, { name: "root", password: PASSWORD });
  await call(connection, Auth.method.roleAdd, { name: "root" });
  await call(connection, Auth.method.userGrantRole, { user: "root", role: "root" });
  await call(connection, Auth.method.authEnable, {});
  return { ...server, token: await logIn(connection, "root") };
}

async function logIn(connection: GrpcConnection, name: string): Promise<string> {
  const { token } = await call(connection, Auth.method.authenticate, { name, password: PASSWORD });
  checkAtLeast("length of a token", token.length, 1);
  return token;
}

function logInNewUser(group: Group): Measure<Protected> {
  return async (server) => {
    const name = group.createName();
    using connection = await GrpcConnection.open(server.url, server.token);
    await call(connection, Auth.method.userAdd, { name, password: PASSWORD });
    return await timeClients(server, 0, [connection], () => logIn(connection, name));
  };
}
