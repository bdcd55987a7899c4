/** One join URL, its machines on loopback, and their operator. */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { makeAuthority, type TestAuthority } from "#test/support/certificates.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import {
  type Member,
  type MemberOptions,
  PATIENT,
  startMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import type { Finished, Lab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { awaitBackup } from "./await-backup.ts";
import type { Operator } from "./operator.ts";
import { waitForReport, withAgent } from "./under-join.ts";

export interface Protection {
  /** Peers and clients need certificates, from two CAs of the operator's. */
  readonly hasTls?: boolean;
  readonly hasUsers?: boolean;
}

type Start = Partial<MemberOptions> & {
  readonly name: string;
  readonly kind?: EtcdBinaries;
  readonly replaceAfter?: string;
  readonly joinUrl?: string;
};

export class AgentCluster implements Operator {
  readonly service: Quorate;
  readonly joinUrl: string;
  readonly backups: string;
  /** With this variable, a machine takes backups. */
  readonly backupEnv: Readonly<Record<string, string>>;
  readonly #lab: Lab;
  readonly #etcd: EtcdBinaries;
  readonly #authorities: TestAuthority[] = [];
  readonly #memberFlags = ["--bcrypt-cost=4"];
  readonly #operatorFlags: string[] = [];
  /** etcdctl's variables. */
  readonly credentials: Record<string, string> = {};

  private constructor(lab: Lab, etcd: EtcdBinaries, service: Quorate, joinUrl: string) {
    this.#lab = lab;
    this.#etcd = etcd;
    this.service = service;
    this.joinUrl = joinUrl;
    this.backups = mkdtempSync(join(lab.dir, "backups-"));
    this.backupEnv = { QUORATE_BACKUP_TO: this.backups };
  }

  static async open(
    lab: Lab,
    etcd: EtcdBinaries,
    size: number,
    { hasTls, hasUsers }: Protection = {},
  ): Promise<AgentCluster> {
    const service = await Quorate.start(lab);
    const cluster = new AgentCluster(lab, etcd, service, await service.newSignedToken(size));
    if (hasTls) cluster.#useTls();
    if (hasUsers) cluster.credentials["ETCDCTL_USER"] = "root:secret";
    if (hasUsers && !hasTls) cluster.credentials["ETCDCTL_INSECURE_TRANSPORT"] = "true";
    return cluster;
  }

  /** Starts the founders, and waits for their report. */
  async found<const Starts extends readonly Start[]>(
    ...starts: Starts
  ): Promise<{ [At in keyof Starts]: Member }> {
    const members = await Promise.all(starts.map((start) => this.start(start)));
    await waitUntilReady(members);
    await waitForReport(this.joinUrl, ...members.map(({ name }) => name));
    return members as { [At in keyof Starts]: Member };
  }

  /** Pass an earlier member to start it again with its ports and its disk. */
  start({
    joinUrl = this.joinUrl,
    kind = this.#etcd,
    replaceAfter = "5m",
    flags = [],
    env,
    ...options
  }: Start): Promise<Member> {
    return startMember(this.#lab, withAgent(kind, joinUrl, replaceAfter), {
      ...options,
      scheme: this.#authorities.length > 0 ? "https" : "http",
      flags: [...this.#memberFlags, ...flags],
      env: { ...this.credentials, ...env },
    });
  }

  /** Restarts a member with backups, so that the cluster's first backup has all the writes so far. */
  async beginBackups(member: Member): Promise<Member> {
    await member.program.stop();
    const restarted = await this.start({ ...member, env: this.backupEnv });
    await awaitBackup(this.backups, 1);
    return restarted;
  }

  /** Overwrites the members' certificates. @param days Negative for certificates that have expired. */
  reissueCertificates(days: number): void {
    for (const authority of this.#authorities) authority.issue("member", days);
  }

  /** @param command One or more words, such as "backup now". */
  operate(command: string, ...flags: readonly string[]): Promise<Finished> {
    return this.#lab.run(QUORATE, [
      ...command.split(" "),
      `--join-url=${this.joinUrl}`,
      ...this.#operatorFlags,
      ...flags,
    ]);
  }

  etcdctl({ clientUrl }: Member, ...args: readonly string[]): Promise<string> {
    return this.#lab.ok(this.#etcd.etcdctl, [`--endpoints=${clientUrl}`, ...PATIENT[3], ...args], {
      env: this.credentials,
    });
  }

  async get(member: Member, key: string): Promise<string | undefined> {
    return /^"Value" : "(.*)"$/m.exec(await this.etcdctl(member, "get", key, "-w", "fields"))?.[1];
  }

  /** Puts a key with etcdctl, and returns the revision of the write. */
  async put(member: Member, ...args: readonly string[]): Promise<number> {
    return Number(
      /^"Revision" : (\d+)$/m.exec(await this.etcdctl(member, "put", ...args, "-w", "fields"))?.[1],
    );
  }

  #useTls(): void {
    const clients = this.#addAuthority("--");
    Object.assign(this.credentials, {
      ETCDCTL_CACERT: clients.caFile,
      ETCDCTL_CERT: clients.certFile,
      ETCDCTL_KEY: clients.keyFile,
    });
    const peers = this.#addAuthority("--peer-");
    this.#operatorFlags.push(
      `--peer-cacert=${peers.caFile}`,
      `--peer-cert=${peers.certFile}`,
      `--peer-key=${peers.keyFile}`,
    );
  }

  /** Creates a CA and adds the members' TLS flags for it. Returns the files with which a client connects. */
  #addAuthority(prefix: string): Record<"caFile" | "certFile" | "keyFile", string> {
    const authority = makeAuthority();
    const { caFile } = authority;
    const { certFile, keyFile } = authority.issue("member");
    const flags = [
      `cert-file=${certFile}`,
      `key-file=${keyFile}`,
      `trusted-ca-file=${caFile}`,
      "client-cert-auth",
    ];
    this.#memberFlags.push(...flags.map((flag) => prefix + flag));
    this.#authorities.push(authority);
    return { caFile, ...authority.issue("caller") };
  }
}
