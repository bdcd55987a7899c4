/** The join URL and the client certificate of a signed local cluster, and the probes that use them. */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { DerivedAuthority } from "#agent/member/derived-authority.ts";
import { DiscoveryClient } from "#client/discovery-client.ts";
import { requireJoinUrl } from "#client/signed/join-url.ts";
import { EnvironmentError, messageOf } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { shellQuoted } from "#lib/shell-quoted.ts";
import { GrpcClient } from "#wire/client/grpc-client.ts";
import type { ClientMethod } from "#wire/client/grpc-client-stream.ts";
import { openTlsFiles } from "#wire/pki/open-tls-files.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import { Cluster, KV, Maintenance, newMemberListRequest, newRangeRequest } from "#wire/proto/gen/rpc.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";
import type { ClusterAccess } from "../cluster-access.ts";
import type { ClusterFolder } from "../folder.ts";
import { HIDDEN_VARIABLES } from "../inherited-variables.ts";
import { clientUrl, type Plan, serviceUrl } from "../plan.ts";
import type { ProcessState } from "../process-state.ts";

const TIMEOUT_MS = 2000;
/** Callers poll, and every call costs the member a TLS handshake. */
const FAILURE_PAUSE_MS = 100;

export class SignedAccess implements ClusterAccess {
  /** Absolute paths. The certificate is that of etcd's user `root`, so it also works once users are enabled. */
  readonly files: Readonly<Record<"caFile" | "certFile" | "keyFile", string>>;
  readonly #folder: ClusterFolder;
  #joinUrl = "";
  #tls: ClientTls | undefined;

  constructor(folder: ClusterFolder) {
    this.#folder = folder;
    this.files = {
      caFile: resolve(folder.locate("ca.pem")),
      certFile: resolve(folder.locate("cert.pem")),
      keyFile: resolve(folder.locate("key.pem")),
    };
  }

  /** Empty before `openToken`. */
  get joinUrl(): string {
    return this.#joinUrl;
  }

  /** Also writes the files for clients, at every start, because the folder may have moved. @throws EnvironmentError folder */
  async openToken(plan: Plan): Promise<string> {
    const folder = this.#folder;
    if (plan.discoveryUrl === "") {
      const created = await new DiscoveryClient(serviceUrl(plan)).create({ size: plan.size, signed: true });
      folder.writeCredential("join-url", `${created.url}\n`);
    }
    const { text, url, key } = loadJoinUrl(folder, plan);
    const authority = new DerivedAuthority(key, "client CA");
    const identity = authority.issue({ commonName: "root", hosts: [], usages: ["client"] });
    this.#joinUrl = text;
    folder.writeCredential("ca.pem", identity.ca);
    folder.writeCredential("cert.pem", identity.cert);
    folder.writeCredential("key.pem", identity.key);
    folder.writeCredential("env.sh", formatScript(this.getVariables(plan)));
    this.#tls = openTlsFiles(this.files, false);
    return url;
  }

  /** The changes to an environment that point quorate and etcdctl at this cluster, and at no other. */
  getVariables({ members }: Plan): Environment {
    return {
      ...HIDDEN_VARIABLES,
      QUORATE_JOIN_URL: this.#joinUrl,
      ETCDCTL_ENDPOINTS: members.map(clientUrl).join(","),
      ETCDCTL_CACERT: this.files.caFile,
      ETCDCTL_CERT: this.files.certFile,
      ETCDCTL_KEY: this.files.keyFile,
      ETCDCTL_USER: undefined,
      ETCDCTL_PASSWORD: undefined,
      // `status` and `recover` would prefer these to the derived certificates.
      ETCD_PEER_TRUSTED_CA_FILE: undefined,
      ETCD_PEER_CERT_FILE: undefined,
      ETCD_PEER_KEY_FILE: undefined,
    };
  }

  readonly probeMember = async (url: string): Promise<ProcessState | undefined> => {
    const status = await this.#call(url, Maintenance.Status, {});
    if (status === undefined) return undefined;
    if (status.isLearner) return { type: "learner" };
    return {
      type: "member",
      id: String(status.header?.memberId),
      leader: String(status.leader),
      term: status.raftTerm,
      committed: status.raftIndex,
      applied: status.raftAppliedIndex,
    };
  };

  /** A learner rejects this read. */
  readonly probeRead = async (url: string): Promise<true | undefined> =>
    (await this.#call(url, KV.Range, newRangeRequest({ key: Uint8Array.of(0) }))) && true;

  /** @returns undefined unless this member is a voter with a quorum. */
  async countVoters(url: string): Promise<number | undefined> {
    if (!(await this.probeRead(url))) return undefined;
    const list = await this.#call(url, Cluster.MemberList, newMemberListRequest({}));
    return list?.members.filter(({ isLearner }) => !isLearner).length;
  }

  /** Uses gRPC, because etcd's JSON gateway does not take the user from a certificate. */
  async #call<Q, R>(url: string, method: ClientMethod<Q, R>, request: Q): Promise<R | undefined> {
    const client = new GrpcClient({ endpoints: [url], isSecure: true, tls: this.#tls, attemptsMax: 1 });
    try {
      return await client.call(method, request, { timeoutMs: TIMEOUT_MS });
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      await pause(FAILURE_PAUSE_MS);
      return undefined;
    } finally {
      client.close();
    }
  }
}

function loadJoinUrl(folder: ClusterFolder, plan: Plan): { text: string; url: string; key: TokenKey } {
  const file = folder.locate("join-url");
  let problem = "it does not hold this cluster's join URL";
  try {
    const text = readFileSync(file, "utf8").trim();
    const { url, key } = requireJoinUrl(text);
    if (plan.discoveryUrl === "" || plan.discoveryUrl === url) return { text, url, key };
  } catch (error) {
    problem = messageOf(error);
  }
  throw new EnvironmentError("folder", `cannot use ${file}: ${problem}`, {
    advice: `put the cluster's join URL back into that file, or delete ${folder.path} to start over`,
  });
}

function formatScript(variables: Environment): string {
  return Object.entries(variables)
    .map(([name, value]) =>
      value === undefined ? `unset ${name}\n` : `export ${name}=${shellQuoted(value)}\n`,
    )
    .join("");
}
