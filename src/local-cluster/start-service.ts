/** Runs a discovery service for a test or for another program. */
import { resolve } from "node:path";
import { checkOptions, FLAGS, integerRule, MILLISECONDS, PATH } from "./check-options.ts";
import { ClusterFolder } from "./folder.ts";
import { LocalSupervisor } from "./local-supervisor.ts";
import { formatDnsAddress, formatServiceUrl, SERVICE } from "./plan.ts";
import { PortClaims } from "./ports.ts";
import { createStoppable, type Stoppable } from "./stoppable.ts";

export interface ServiceOptions {
  /** The directory for the registry and the generated `admin.key`, which is kept. By default, the data is temporary. */
  readonly dataDir?: string | undefined;
  /** The HTTP port on 127.0.0.1. The default, 0, takes a free one. Set it if discovery URLs must survive a restart. */
  readonly port?: number | undefined;
  /** The DNS port on 127.0.0.1, for UDP and TCP. The default, 0, takes a free one. */
  readonly dnsPort?: number | undefined;
  /** Additional flags for `quorate serve`, such as `["--token-ttl=1h"]`. `QUORATE_` variables are ignored. */
  readonly flags?: readonly string[] | undefined;
  /** How long the start may take, in milliseconds. The default is 120,000. */
  readonly timeoutMs?: number | undefined;
}

export interface Service extends Stoppable {
  /** The base URL, such as `http://127.0.0.1:20416`. `GET ${url}/new?size=3` returns a discovery URL. */
  readonly url: string;
  /** The address of the DNS server, such as `127.0.0.1:21830`, in the form that `Resolver.setServers` takes. */
  readonly dnsServer: string;
}

const PORT = integerRule(0, 65_535);
const RULES = { dataDir: PATH, port: PORT, dnsPort: PORT, flags: FLAGS, timeoutMs: MILLISECONDS };

/**
 * Starts `quorate serve` as a child process on 127.0.0.1, and resolves when it serves. It prints nothing.
 *
 * A failed start leaves no process and no temporary data. The error's `code` is `usage` for an invalid option, and
 * `timeout` after `timeoutMs`. It is `cannot_form` if the service exits, as it does for an unknown flag or a port in
 * use; the message then quotes the service's own error.
 */
export async function startService(options: ServiceOptions = {}): Promise<Service> {
  checkOptions("startService", options, RULES);
  const { dataDir, port, dnsPort, flags, timeoutMs } = options;
  // A temporary folder is needed even with `dataDir`, because it holds the log.
  const folder = ClusterFolder.temporary();
  const claims = new PortClaims();
  const supervisor = new LocalSupervisor(folder, claims, timeoutMs);
  try {
    folder.make();
    const ports = {
      servicePort: port || (await claims.find("http")),
      dnsPort: dnsPort || (await claims.find("dns")),
    };
    await supervisor.startService(ports, resolve(dataDir ?? folder.getDataDir(SERVICE)), flags);
    // Stop gracefully, so that requests in flight get their responses.
    return {
      url: formatServiceUrl(ports),
      dnsServer: formatDnsAddress(ports),
      ...createStoppable(() => supervisor.stop(true)),
    };
  } catch (error) {
    await supervisor.stop();
    throw error;
  }
}
