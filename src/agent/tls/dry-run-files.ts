/** The temporary certificates with which a dry run queries the cluster. They stay out of the data directory. */
import { randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TokenKey } from "#wire/signed/token-key.ts";
import type { MemberSettings } from "../member/settings/agent-settings.ts";
import { listLocalAddresses } from "../member/settings/local-network.ts";
import { CertificateFiles } from "./certificate-files.ts";
import { listCertificateHosts } from "./certificate-hosts.ts";

/**
 * The certificates expire, because a process that is killed leaves its files behind. A whole day allows for a wrong
 * time zone.
 */
const VALID_MS = 86_400_000;

export class DryRunFiles {
  readonly folder: string = join(tmpdir(), `quorate-${randomUUID()}`);
  readonly #key: TokenKey;

  /** @param signal Removes the files when it aborts. */
  constructor(key: TokenKey, signal: AbortSignal) {
    this.#key = key;
    signal.addEventListener("abort", () => rmSync(this.folder, { recursive: true, force: true }));
  }

  /** @throws EnvironmentError */
  write(member: MemberSettings): Promise<void> {
    const addresses = listLocalAddresses().map(({ address }) => address);
    const hosts = listCertificateHosts(member, addresses, []);
    const period = { notBefore: new Date(0), notAfter: new Date(Date.now() + VALID_MS) };
    return new CertificateFiles(this.folder, member.derivedTls).write(this.#key, hosts, period);
  }
}
