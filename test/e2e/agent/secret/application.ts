/** Writes new keys through every member. Each member has its own loop, so a pause is the cluster's and not a failover's. */

import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";

const PAUSE_MS = 200;
const WRITE_TIMEOUT_MS = 2000;

export class Application {
  readonly acknowledged: { readonly key: string; readonly atMs: number }[] = [];
  /** The folder with ca.pem, cert.pem and key.pem. A change ends the connections. */
  credentials: string;
  readonly #loops: readonly Promise<void>[];
  #count = 0;
  #isStopped = false;

  constructor(urls: readonly string[], credentials: string) {
    this.credentials = credentials;
    this.#loops = urls.map(async (url) => {
      while (!this.#isStopped) await this.#writeUntilFailure(url, this.credentials);
    });
  }

  get longestPauseMs(): number {
    return Math.round(
      Math.max(...this.acknowledged.map(({ atMs }, at, all) => atMs - (all[at - 1]?.atMs ?? atMs))),
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #writeUntilFailure(url: string, folder: string): Promise<void> {
    const files = {
      caFile: join(folder, "ca.pem"),
      certFile: join(folder, "cert.pem"),
      keyFile: join(folder, "key.pem"),
    };
    const connection = new MemberConnection(url, { tls: openTlsFiles(files, false) });
    try {
      while (!this.#isStopped && folder === this.credentials) {
        await pause(PAUSE_MS);
        const key = `written/${this.#count++}`;
        await connection.call(KV.method.put, { key: Buffer.from(key) }, performance.now() + WRITE_TIMEOUT_MS);
        this.acknowledged.push({ key, atMs: performance.now() });
      }
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
    } finally {
      connection.close();
    }
  }
}
