/** The client certificate of a local cluster with mutual TLS, and the probes that use it. */

import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { GrpcClient } from "#etcd-api/client/grpc-client.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { Cluster, KV, Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { ClusterFolder } from "#local-cluster/folder.ts";
import { HIDDEN_VARIABLES } from "#local-cluster/inherited-variables.ts";
import { formatClientUrl, type Plan } from "#local-cluster/plan.ts";
import type { Observe } from "#local-cluster/probe.ts";
import type { ProcessState } from "#local-cluster/process-state.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { ClientTls } from "#net/pki/tls.ts";

const TIMEOUT_MS = 2000;
/** The pause after a failed call. Callers poll, and every call costs the member a TLS handshake. */
const FAILURE_PAUSE_MS = 100;

export class CertificateAccess {
  /** Absolute paths. The certificate is that of etcd's user `root`, so it also works once users are enabled. */
  readonly files: Readonly<Record<"caFile" | "certFile" | "keyFile", string>>;
  protected readonly folder: ClusterFolder;
  #tls: ClientTls | undefined;

  constructor(folder: ClusterFolder) {
    this.folder = folder;
    this.files = {
      caFile: resolve(folder.locate("ca.pem")),
      certFile: resolve(folder.locate("cert.pem")),
      keyFile: resolve(folder.locate("key.pem")),
    };
  }

  /**
   * Writes `files`, and a script that sets a shell's variables. Call this before the probes.
   * @throws EnvironmentError folder
   */
  async writeClientFiles(authority: DerivedAuthority, plan: Plan): Promise<void> {
    const folder = this.folder;
    const identity = await authority.issue({ commonName: "root", hosts: [], usages: ["client"] });
    folder.writeCredential("ca.pem", identity.ca);
    folder.writeCredential("cert.pem", identity.cert);
    folder.writeCredential("key.pem", identity.key);
    folder.writeCredential("env.sh", formatScript(this.getVariables(plan)));
    this.#tls = openTlsFiles(this.files, false);
  }

  /** The changes to an environment that point quorate and etcdctl at this cluster, and at no other. */
  getVariables({ members }: Plan): Environment {
    return {
      ...HIDDEN_VARIABLES,
      ETCDCTL_ENDPOINTS: members.map(formatClientUrl).join(","),
      ETCDCTL_CACERT: this.files.caFile,
      ETCDCTL_CERT: this.files.certFile,
      ETCDCTL_KEY: this.files.keyFile,
      ETCDCTL_USER: undefined,
      ETCDCTL_USERNAME: undefined,
      ETCDCTL_PASSWORD: undefined,
      // `status` and `recover` would prefer these to the derived certificates.
      ETCD_PEER_TRUSTED_CA_FILE: undefined,
      ETCD_PEER_CERT_FILE: undefined,
      ETCD_PEER_KEY_FILE: undefined,
    };
  }

  readonly probeMember = async (url: string, observe?: Observe): Promise<ProcessState | undefined> => {
    const status = await this.#call(url, Maintenance.method.status, {}, observe);
    if (status === undefined) return undefined;
    if (status.isLearner) return { type: "learner" };
    return {
      type: "member",
      id: String(status.header?.memberId),
      leader: String(status.leader),
      term: toNumber(status.raftTerm),
      committed: toNumber(status.raftIndex),
      applied: toNumber(status.raftAppliedIndex),
    };
  };

  /** Succeeds only on a voter that has a quorum, because a learner rejects this read. */
  readonly probeRead = async (url: string, observe?: Observe): Promise<true | undefined> =>
    (await this.#call(url, KV.method.range, { key: Uint8Array.of(0) }, observe)) && true;

  /** Returns the number of voters that a member lists, or undefined unless it is itself a voter with a quorum. */
  async countVoters(url: string): Promise<number | undefined> {
    if (!(await this.probeRead(url))) return undefined;
    const list = await this.#call(url, Cluster.method.memberList, {});
    return list?.members.filter(({ isLearner }) => !isLearner).length;
  }

  /**
   * Makes a call, and returns undefined if it fails. It uses gRPC, because etcd's JSON gateway does not take the user
   * from a certificate.
   */
  async #call<I extends DescMessage, O extends DescMessage>(
    url: string,
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    observe?: Observe,
  ): Promise<MessageShape<O> | undefined> {
    const client = new GrpcClient({ endpoints: [url], isSecure: true, tls: this.#tls, attemptsMax: 1 });
    try {
      return await client.call(method, request, { timeoutMs: TIMEOUT_MS });
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      observe?.(`${url}: ${error.message}`);
      await pause(FAILURE_PAUSE_MS);
      return undefined;
    } finally {
      client.close();
    }
  }
}

function formatScript(variables: Environment): string {
  return Object.entries(variables)
    .map(([name, value]) =>
      value === undefined ? `unset ${name}\n` : `export ${quoteForShell(name)}=${quoteForShell(value)}\n`,
    )
    .join("");
}
