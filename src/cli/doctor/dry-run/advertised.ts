/** Checks that each advertised URL leads to one of the member's listen URLs. */

import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { type ListenUrl, parseUrl } from "#lib/flags/go-url.ts";
import { isLoopbackHost, isWildcardHost } from "#lib/local-host.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { probeConnection } from "#net/client/probe-connection.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { error, type Finding, unchecked, warning } from "../finding.ts";
import { parseListedMembers } from "../hosts.ts";
import { resolveHost } from "../resolve-host.ts";

interface Side {
  readonly flag: string;
  readonly advertised: readonly string[];
  readonly listenFlag: string;
  readonly listeners: readonly ListenUrl[];
}

export async function tryAdvertised(config: NodeConfig, timeoutMs: number): Promise<readonly Finding[]> {
  const check = async (side: Side): Promise<readonly Finding[]> => {
    const urls = side.advertised.map(parseUrl).filter(({ scheme }) => scheme.startsWith("http"));
    return (await Promise.all(urls.map((url) => tryUrl(url, side, timeoutMs)))).filter(
      (finding) => finding !== undefined,
    );
  };
  const [peers, clients] = await Promise.all([
    check({
      flag: "--initial-advertise-peer-urls",
      advertised: config.advertisePeerUrls,
      listenFlag: "--listen-peer-urls",
      listeners: config.listenPeerUrls,
    }),
    check({
      flag: "--advertise-client-urls",
      advertised: config.advertiseClientUrls,
      listenFlag: "--listen-client-urls",
      listeners: [...config.listenClientUrls, ...config.listenClientHttpUrls],
    }),
  ]);
  // A single member works without a usable peer URL, until a second one is added.
  const isAlone = parseListedMembers(config.initialCluster).length === 1;
  return [...(isAlone ? peers.map(({ code, what, fix }) => warning(code, what, fix)) : peers), ...clients];
}

async function tryUrl(
  url: ListenUrl,
  { flag, listenFlag, listeners }: Side,
  timeoutMs: number,
): Promise<Finding | undefined> {
  const named = `${flag} ${url.text}`;
  const mismatch = error(
    "advertised_not_served",
    `${named} does not match ${listenFlag} ${listeners.map(({ text }) => text).join(",")}`,
    `use the same scheme, address and port in both, or set ${listenFlag}=${url.scheme}://0.0.0.0:${url.port}`,
  );
  const onPort = listeners.filter(({ port }) => port === url.port);
  const fitting = onPort.filter(({ scheme }) => scheme === url.scheme);
  if (onPort.length > 0 && fitting.length === 0) return mismatch;
  if (fitting.some(({ host }) => host === url.host)) return undefined;
  const addresses = await resolveHost(url.host);
  if (addresses.length === 0)
    return error(
      "own_host_unknown",
      `the host in ${named} does not resolve`,
      `correct the URL or add a DNS record, then check with \`getent hosts ${quoteForShell(url.host)}\``,
    );
  const own = addresses.filter(isOwnAddress);
  const bound = await Promise.all(
    fitting.map(({ host }) => resolveHost(host === "localhost" ? "127.0.0.1" : host)),
  );
  if (own.length > 0 && fitting.some(({ host }) => isWildcardHost(host))) return undefined;
  if (bound.flat().some((address) => own.includes(address))) return undefined;
  // Debian maps the machine's name to 127.0.1.1, which says nothing about the address that other machines get.
  const isMasked = isIP(url.host) === 0 && !isLoopbackHost(url.host) && addresses.every(isLoopbackHost);
  const isOpen = listeners.some(({ host }) => !isLoopbackHost(host));
  const mayForward =
    own.length === 0 || isMasked
      ? isOpen
      : (await probeConnection(url.text, openTlsFiles(NO_TLS), timeoutMs, false)).type !== "refused";
  if (!mayForward) return mismatch;
  return unchecked(
    "advertised_indirect",
    `the member does not listen on ${named} (${addresses.join(", ")}), so the URL works only through NAT or a proxy`,
    `correct the URL, or try \`curl ${quoteForShell(url.text)}/version\` from another machine while the member runs`,
  );
}

const isOwnAddress = (address: string): boolean =>
  isLoopbackHost(address) ||
  isWildcardHost(address) ||
  Object.values(networkInterfaces())
    .flat()
    .some((each) => each?.address === address.split("%")[0]);
