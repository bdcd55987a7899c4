/** Gives an upgrade test both versions of quorate, both stores, a clock and the clients. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "vitest";
import type { TokenList } from "#discovery-api/messages/admin-api.ts";
import {
  type EtcdBinaries,
  etcd35,
  findProgram,
  previousNode,
  QUORATE,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { PATIENT, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { HERE, type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { type NamespaceOptions, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { ProgramClock } from "#test/support/lab/program-clock.ts";
import { NO_LOOKS, Quorate, type QuorateOptions } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";
import { EtcdStore, SqliteStore, type Store } from "./stores.ts";

export type Version = "previous" | "current";

/** All services share this URL, which makes the responses of different front ends comparable. */
export const PUBLIC_URL = "http://127.0.0.1:8087";
const KEY = "0123456789abcdef";
/** The argument with which curl sends the admin key. */
export const AS_ADMIN = `-u:${KEY}`;

export interface Site {
  readonly lab: Lab;
  readonly place: Place;
  readonly etcd: EtcdBinaries;
  /** The client URL of the etcd that holds the registries. */
  readonly etcdUrl: string;
  readonly clock: ProgramClock;
  readonly binaries: Readonly<Record<Version, string>>;
  readonly keyFile: string;
  readonly createStore: {
    readonly sqlite: (name: string) => SqliteStore;
    readonly etcd: (name: string) => EtcdStore;
  };
  /** Starts the service, and waits until it is ready. */
  serve(version: Version, store: Store, options?: QuorateOptions): Promise<Quorate>;
  /** Starts the current version without waiting for it. @param wrapper Runs it under another program. */
  beginUpgrade(store: Store, wrapper?: Place): Promise<Program>;
  quorate(version: Version, ...args: readonly string[]): Promise<string>;
  etcdctl(endpoint: string, ...args: readonly string[]): Promise<string>;
  dig(service: Quorate, ...args: readonly string[]): Promise<string>;
}

/** @param namespace Puts all programs into a network of their own, in which the service can be the name server. */
export async function openSite(context: TestContext, namespace?: NamespaceOptions): Promise<Site> {
  const needed = requireBoth(requireBoth(etcd35, previousNode), findProgram("dig"));
  const [lab, [[etcd, previous], dig]] = openLab(context, needed);
  const binaries = { previous: previous.etcd, current: QUORATE };
  const place = namespace === undefined ? HERE : await openNamespace(lab, namespace);
  // The clock stands still, so that two services give the same change the same time.
  const clock = new ProgramClock(lab);
  const { env } = clock;
  // A look would change a token in only one of the versions that are compared.
  const serviceEnv = { ...env, ...NO_LOOKS };
  const keyFile = join(lab.dir, "keys");
  writeFileSync(keyFile, `ops ${KEY}\n`, { mode: 0o600 });
  const commonFlags = [
    `--public-url=${PUBLIC_URL}`,
    `--admin-key=${keyFile}`,
    "--dns-allow-domain=example.com",
    "--dns-allow-transfer=127.0.0.1",
  ];

  const member = await startMember(lab, etcd, { name: "store", flags: [], place });
  await waitUntilReady([member]);
  const url = member.clientUrl;
  const etcdctl: Site["etcdctl"] = (endpoint, ...args) =>
    lab.ok(etcd.etcdctl, [`--endpoints=${endpoint}`, ...PATIENT[3], ...args], { place });
  const server = {
    url,
    etcdctl: (...args: readonly string[]) => etcdctl(url, ...args),
    post: (path: string, body: object) =>
      lab.ok("curl", ["-sS", "--fail-with-body", "-d", JSON.stringify(body), url + path], { place }),
  };

  return {
    lab,
    place,
    etcd,
    etcdUrl: url,
    clock,
    binaries,
    keyFile,
    etcdctl,
    createStore: {
      sqlite: (name) => new SqliteStore(join(lab.dir, name)),
      etcd: (name) => new EtcdStore(server, name),
    },
    serve(version, store, options = {}) {
      const flags = [...commonFlags, ...store.flags, ...(options.flags ?? [])];
      return Quorate.start(lab, { ...options, binary: binaries[version], flags, env: serviceEnv, place });
    },
    async beginUpgrade(store, wrapper = place) {
      const listen = [
        `--listen-http=http://127.0.0.1:${await getFreePort()}`,
        `--listen-dns=127.0.0.1:${await getFreePort()}`,
      ];
      return lab.start("upgrade", QUORATE, ["serve", ...listen, ...commonFlags, ...store.flags], {
        env: serviceEnv,
        place: wrapper,
      });
    },
    quorate: (version, ...args) => lab.ok(binaries[version], args, { env, place }),
    dig: (service, ...args) =>
      lab.ok(dig, ["@127.0.0.1", "-p", service.dns.replace(/.*:/, ""), "+timeout=30", "+tries=1", ...args], {
        place,
      }),
  };
}

export async function listTokens(service: Quorate): Promise<TokenList["tokens"]> {
  return (JSON.parse(await service.curl("--fail-with-body", AS_ADMIN, "/admin/tokens")) as TokenList).tokens;
}

/** Returns the path of the token with this label. */
export async function findPath(service: Quorate, label: string): Promise<string> {
  const found = (await listTokens(service)).find((token) => token.label === label);
  if (found === undefined) throw new Error(`no token has the label ${label}`);
  return `/${found.token}`;
}
