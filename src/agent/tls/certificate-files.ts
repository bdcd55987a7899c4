/** Writes the certificates that a machine issues for its member and for itself. */
import { generateKeyPairSync, type KeyObject, randomUUID } from "node:crypto";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SIDES } from "#discovery-api/signed/protection.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { EnvironmentError, getErrorMessage, isExpectedError, toError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { parseTemporaryName, writeFileDurably } from "#lib/files/write-file.ts";
import { withoutZone } from "#lib/ipv6-zone.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import type { ValidityPeriod } from "#net/pki/certificate.ts";
import { readCertificates } from "#net/pki/key-pair.ts";
import { getTlsPaths } from "../member/data/data-location.ts";
import type { MemberSettings } from "../member/settings/agent-settings.ts";
import { listLocalAddresses } from "../member/settings/find-address.ts";
import { DerivedAuthority } from "./derived-authority.ts";

export class CertificateFiles {
  readonly #folder: string;
  readonly #sides: MemberSettings["derivedTls"];
  /**
   * etcd reads a certificate and its key in two steps, so the keys must not change while it runs. Each start makes new
   * ones, so that a copy of the disk is worthless once the secret has been replaced.
   */
  readonly #keys = { peer: generateKey(), server: generateKey(), root: generateKey() };

  constructor(folder: string, sides: MemberSettings["derivedTls"]) {
    this.#folder = folder;
    this.#sides = sides;
  }

  /** Whether all files exist, from this start or from an earlier one. */
  get isComplete(): boolean {
    const { peerCa, peer, clientCa, server, root } = getTlsPaths(this.#folder);
    const needed = [
      this.#sides.peer ? [peerCa, peer] : [],
      this.#sides.client ? [clientCa, server, root] : [],
    ];
    return needed.flat().every((path) => existsSync(path));
  }

  /** Whether the files make the member trust the secrets of `key`, and no other. */
  areFrom(key: TokenKey): boolean {
    const paths = getTlsPaths(this.#folder);
    try {
      return SIDES.filter((side) => this.#sides[side]).every((side) => {
        const path = paths[`${side}Ca`];
        return new DerivedAuthority(key, `${side} CA`).matches(readCertificates(path));
      });
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      return false;
    }
  }

  /** Replaces each file atomically. @param period The default is forever. @throws EnvironmentError data_dir */
  async write(key: TokenKey, hosts: CertificateHosts, period?: ValidityPeriod): Promise<void> {
    const folder = this.#folder;
    const files = await this.#issue(key, hosts, period);
    try {
      makeDirectory(folder);
      for (const name of readdirSync(folder))
        if (parseTemporaryName(name) !== undefined) rmSync(join(folder, name));
      for (const [path, text] of files) await writeFileDurably(path, 0o600, [Buffer.from(text)]);
    } catch (cause) {
      const reason = getErrorMessage(toError(cause).cause ?? cause);
      throw new EnvironmentError("data_dir", `cannot write to data directory: ${reason}`, {
        advice: `check the owner and the free space of ${folder}, or choose another directory with --data-dir`,
        cause,
      });
    }
  }

  async #issue(
    key: TokenKey,
    hosts: CertificateHosts,
    period?: ValidityPeriod,
  ): Promise<ReadonlyMap<string, string>> {
    const paths = getTlsPaths(this.#folder);
    const keys = this.#keys;
    const files = new Map<string, string>();
    // These certificates have no common name, because etcd would take it as the user name, and its JSON gateway and the
    // proxy present them on behalf of their callers.
    const member = { organization: "quorate member", usages: ["server", "client"] } as const;
    if (this.#sides.peer) {
      const peer = await new DerivedAuthority(key, "peer CA").issue(
        { ...member, hosts: hosts.peer, key: keys.peer },
        period,
      );
      files.set(paths.peerCa, peer.ca);
      files.set(paths.peer, peer.cert + peer.key);
    }
    if (this.#sides.client) {
      const authority = new DerivedAuthority(key, "client CA");
      const server = await authority.issue({ ...member, hosts: hosts.server, key: keys.server }, period);
      const root = await authority.issue(
        { commonName: "root", hosts: [], usages: ["client"], key: keys.root },
        period,
      );
      files.set(paths.clientCa, server.ca);
      files.set(paths.server, server.cert + server.key);
      files.set(paths.root, root.cert + root.key);
    }
    return files;
  }
}

function generateKey(): KeyObject {
  return generateKeyPairSync("ec", { namedCurve: "prime256v1" }).privateKey;
}

/**
 * Addresses beyond this number are left out, because a Kubernetes node can have one for each service, and TLS limits a
 * certificate's size.
 */
const ADDRESSES_MAX = 128;

export type CertificateHosts = Readonly<Record<"peer" | "server", readonly string[]>>;

/**
 * Lists the hosts for the peer and the server certificate. Both get all of the machine's addresses, because etcd
 * compares a peer's source address with its certificate, and any address may be the source. The server certificate also
 * gets the domains, because clients that use SRV records check either the domain, or a record's target directly below
 * it.
 * @param extraHosts `--tls-san`, which only the server certificate gets.
 */
export function listCertificateHosts(
  member: Pick<MemberSettings, "advertisePeerUrls" | "advertiseClientUrls">,
  addresses: readonly string[],
  domains: readonly string[],
  extraHosts: readonly string[] = [],
): CertificateHosts {
  const urls = [...member.advertisePeerUrls, ...member.advertiseClientUrls];
  const advertised = urls
    .flatMap((url) => parseDialTarget(url)?.host || [])
    .map((host) => withoutZone(host).replace(/\.$/, ""));
  const own = [
    ...advertised,
    "localhost",
    "127.0.0.1",
    "::1",
    ...addresses.slice(0, ADDRESSES_MAX).toSorted(),
  ];
  const names = domains.flatMap((domain) => [domain, `*.${domain}`]);
  return { peer: [...new Set(own)], server: [...new Set([...own, ...names, ...extraHosts])] };
}

/**
 * The certificates expire, because a process that is killed leaves its files behind. A whole day allows for a wrong
 * time zone.
 */
const VALID_MS = 86_400_000;

/** The temporary certificates with which a dry run queries the cluster. They stay out of the data directory. */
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
