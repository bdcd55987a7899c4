/** A server that imitates one member at its peer and client URL, and records the calls that it gets. */

import { once } from "node:events";
import { createServer } from "node:http";
import {
  createServer as createGrpcServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import { createServer as createTcpServer, type Socket } from "node:net";
import { create } from "@bufbuild/protobuf";
import type { Member } from "#etcd-api/peers/member.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { Lab } from "#test/support/lab/lab.ts";

export class FakeMember {
  /** The names of the gRPC methods, in order. */
  readonly calls: string[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #servers;
  header: rpc.ResponseHeader;
  members: readonly Member[];
  onCall: (name: string) => void = () => undefined;

  constructor(clusterId: bigint, self: Member, members: readonly Member[] = [self]) {
    this.header = create(rpc.ResponseHeaderSchema, { clusterId, memberId: self.id });
    this.members = members;
    const http = createServer(({ url }, response) => {
      response.setHeader("X-Etcd-Cluster-Id", formatId(clusterId));
      const metrics = `etcd_server_id{server_id="${formatId(self.id)}"} 1\netcd_server_is_leader 1\n`;
      response.end(url === "/members" ? `[${this.members.map(formatMemberJson).join()}]` : metrics);
    });
    const grpc = createGrpcServer().on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) =>
      this.#respond(stream, headers[":path"]?.split("/").at(-1) ?? ""),
    );
    // Like etcd, the client port serves both protocols.
    const client = createTcpServer((socket) =>
      socket.once("readable", () => {
        const first = (socket.read() as Buffer | null) ?? Buffer.alloc(0);
        socket.unshift(first);
        (first.toString().startsWith("PRI") ? grpc : http).emit("connection", socket);
      }),
    );
    this.#servers = [
      { server: http, url: self.peerUrls[0] },
      { server: client, url: self.clientUrls[0] },
    ];
  }

  async listen(lab: Lab): Promise<this> {
    lab.onClose(() => this.close());
    for (const { server, url = "" } of this.#servers) {
      server.on("connection", (socket: Socket) => this.#sockets.add(socket.on("error", () => undefined)));
      await once(server.listen(Number(new URL(url).port), "127.0.0.1"), "listening");
    }
    return this;
  }

  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    for (const { server } of this.#servers) server.close();
    this.disconnect();
  }

  /** Every response has the header as its first field. Methods that are not handled here fail with "no leader". */
  #respond(stream: ServerHttp2Stream, name: string): void {
    const { header } = this;
    this.calls.push(name);
    const members = this.members.map((member) => ({
      ID: member.id,
      name: member.name,
      peerURLs: [...member.peerUrls],
      clientURLs: [...member.clientUrls],
      isLearner: member.isLearner,
    }));
    const plain = (): Uint8Array => encodeMessage(rpc.LeaseRevokeResponseSchema, { header });
    const answers: Record<string, () => Uint8Array> = {
      ...Object.fromEntries(["Watch", "Range", "Authenticate", "LeaseRevoke"].map((each) => [each, plain])),
      Status: () => encodeMessage(rpc.StatusResponseSchema, { header, leader: header.memberId }),
      MemberList: () => encodeMessage(rpc.MemberListResponseSchema, { header, members }),
      LeaseGrant: () => encodeMessage(rpc.LeaseGrantResponseSchema, { header, ID: 1n, TTL: 15n }),
      Txn: () => encodeMessage(rpc.TxnResponseSchema, { header, succeeded: true }),
    };
    const body = answers[name]?.();
    const status = body
      ? { "grpc-status": 0 }
      : { "grpc-status": 14, "grpc-message": "etcdserver: no leader" };
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(body?.length ?? 0, 1);
    stream.on("error", () => undefined).on("close", () => this.onCall(name));
    stream.resume().on("wantTrailers", () => stream.sendTrailers(status));
    stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.end(body && Buffer.concat([prefix, body]));
  }
}

function formatMemberJson({
  id,
  name,
  peerUrls: peerURLs,
  clientUrls: clientURLs,
  isLearner,
}: Member): string {
  return `{"id":${id},${JSON.stringify({ name, peerURLs, clientURLs, isLearner }).slice(1)}`;
}
