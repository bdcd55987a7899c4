/** Reads a `--discovery` token with the CAs that the member trusts, because doctor's own TLS flags would hide a missing CA. */

import { existsSync } from "node:fs";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { NO_TLS, type TlsFiles } from "#net/pki/tls.ts";
import { chooseTls } from "../choose-tls.ts";
import type { DiagnoseOptions } from "../diagnose-cluster.ts";
import type { InspectedLaunch } from "../files/launch.ts";
import { queryToken } from "./token.ts";

/** The system's CA bundle on Debian, Red Hat and Alpine. Naming it keeps doctor's own `SSL_CERT_FILE` from applying. */
const SYSTEM_BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/cert.pem",
];
const SYSTEM_FOLDER = "/etc/ssl/certs";

/** Tries the member's CAs first. It uses doctor's own only if the member may have CAs that doctor cannot see. */
export async function queryTokenAsMember(
  config: NodeConfig,
  launch: InspectedLaunch,
  { tls, serviceTls, timeoutMs }: DiagnoseOptions,
): ReturnType<typeof queryToken> {
  const { discovery, discoveryProxy, discoveryTls } = config;
  const { site, environment, program, origin } = launch;
  // etcd itself uses the TLS files and the proxy variables only with --discovery-token.
  const isQuorate = program !== "etcd" || launch.joinArgv !== undefined;
  const query = (files: TlsFiles): ReturnType<typeof queryToken> =>
    queryToken(discovery, files, timeoutMs, discoveryProxy, isQuorate ? environment : {});
  if (isQuorate && (discoveryTls.caFile || discoveryTls.certFile))
    return query(findServiceTlsFiles(config, launch));
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: folders = SYSTEM_FOLDER } = environment;
  const own = file ? site.resolvePath(file) : undefined;
  const system = SYSTEM_BUNDLES.find((path) => existsSync(path)) ?? "";
  // Go trusts the system's CAs in addition to `SSL_CERT_FILE`, and ignores a file that does not exist.
  for (const caFile of own !== undefined && existsSync(own) ? [own, system] : [system]) {
    const facts = await query({ ...NO_TLS, caFile });
    if (facts.type !== "unreachable" || facts.obstacle !== "authority") return facts;
  }
  // A file of settings does not show the whole environment.
  const seesAllAuthorities = (program !== undefined || origin === "") && folders === SYSTEM_FOLDER;
  if (seesAllAuthorities) return { type: "unreachable", reason: "untrusted CA", obstacle: "memberAuthority" };
  const facts = await query(chooseTls(serviceTls, tls));
  return facts.type === "found" ? { ...facts, isTrustUnknown: true } : facts;
}

/** Returns the TLS files for the discovery service, with their paths resolved. */
export function findServiceTlsFiles({ discoveryTls }: NodeConfig, launch: InspectedLaunch): TlsFiles {
  const toLocalPath = (path = ""): string => path && launch.site.resolvePath(path);
  const bundle = toLocalPath(launch.environment["SSL_CERT_FILE"]);
  return {
    caFile: toLocalPath(discoveryTls.caFile) || (existsSync(bundle) ? bundle : ""),
    certFile: toLocalPath(discoveryTls.certFile),
    keyFile: toLocalPath(discoveryTls.keyFile),
  };
}
