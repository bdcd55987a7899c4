/**
 * Resolves the host names in listen URLs. A name stands for those of its addresses that this machine has, and never for
 * a wildcard. It is resolved once, when the listeners open.
 */

import { once } from "node:events";
import { createServer } from "node:net";
import type { Logger } from "pino";
import { hasHostName } from "#etcd-core/config/node-checks.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import { isLoopbackHost, isWildcardHost } from "#lib/local-host.ts";
import { type AddressResolver, describeLookupFailure, systemResolver } from "#lib/resolver.ts";

/**
 * Replaces each URL that has a host name with one URL for each address. They keep their `text`, for messages. An address
 * that several URLs lead to is returned once.
 * @param flag The flag of the URLs, such as `--listen-peer-urls`.
 * @throws EnvironmentError listen_failed
 */
export async function resolveListenUrls(
  flag: string,
  urls: readonly ListenUrl[],
  logger: Logger,
  names: AddressResolver = systemResolver,
): Promise<readonly ListenUrl[]> {
  const resolved = urls.filter((url) => !hasHostName(url));
  for (const url of urls.filter(hasHostName)) {
    const addresses = await findOwnAddresses(flag, url, names);
    // Debian's /etc/hosts maps the machine's own name to 127.0.1.1.
    if (addresses.every(isLoopbackHost))
      logger.warn(
        { hint: "if they need to, correct /etc/hosts or listen on an IP address" },
        `${flag} ${url.text} resolves only to loopback (${addresses.join(", ")}), so other machines cannot connect`,
      );
    const samePort = resolved.filter(({ scheme, port }) => scheme === url.scheme && port === url.port);
    const missing = addresses.filter((address) => samePort.every(({ host }) => host !== address));
    resolved.push(...missing.map((host) => ({ ...url, host })));
  }
  return resolved;
}

async function findOwnAddresses(
  flag: string,
  { host, text }: ListenUrl,
  names: AddressResolver,
): Promise<readonly string[]> {
  const listenError = (problem: string, cause?: unknown): EnvironmentError =>
    new EnvironmentError("listen_failed", `cannot listen on ${flag} ${text}: ${problem}`, {
      advice:
        "correct the name or its address record, or listen on an IP address that `ip -brief address` shows",
      cause,
    });
  const all = await names.addresses(host).catch((cause: unknown) => {
    throw listenError(describeLookupFailure(host, cause), cause);
  });
  const own: string[] = [];
  for (const address of new Set(all)) if (await isOwnAddress(address)) own.push(address);
  if (own.length === 0)
    throw listenError(`${host} resolves to ${all.join(", ")}, but this machine has no such address`);
  return own;
}

/** Tries to bind the address, because Node's list of interfaces lacks 127.0.1.1 and any interface without a link. */
async function isOwnAddress(address: string): Promise<boolean> {
  // DNS filters answer with a wildcard address for a blocked name.
  if (isWildcardHost(address)) return false;
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(0, address), "listening");
    return true;
  } catch {
    return false;
  } finally {
    server.close();
  }
}
