/** Reads the settings of the discovery services on this machine. */

import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { chooseServiceAddress, InstalledService } from "../support/installed-service.ts";
import type { LocalService } from "./diagnose-service.ts";
import type { ServiceUnit } from "./files/unit.ts";
import { error, type ReportSection, requireExpectedError, unchecked } from "./finding.ts";

/**
 * Returns a section about each unit's settings, and the services to examine.
 * @param findsInstalled Looks for the service that the package runs, too.
 */
export function readServices(
  units: readonly ServiceUnit[],
  findsInstalled: boolean,
): { readonly sections: readonly ReportSection[]; readonly services: readonly LocalService[] } {
  const installed = findsInstalled ? InstalledService.find() : undefined;
  const inspected = units.map(inspectServiceUnit);
  return {
    sections: inspected.map(({ section }) => section),
    services:
      installed === undefined
        ? inspected.flatMap(({ service }) => service ?? [])
        : [toLocalService(installed.readOptions())],
  };
}

interface InspectedService {
  readonly section: ReportSection;
  /** Undefined if the settings do not say where the service listens. */
  readonly service?: LocalService;
}

/**
 * Checks the settings of a unit that starts `quorate serve` with the service's own parser. Settings that it rejects
 * become a finding.
 */
function inspectServiceUnit({ name, origin, argv, environment, findings }: ServiceUnit): InspectedService {
  const section: ReportSection = { name: "flags", seen: `starts a discovery service (${origin})`, findings };
  try {
    const options = readServeOptions(argv, environment);
    if (options === undefined) throw new UsageError("with --help, the program prints a message and exits");
    return { section, service: toLocalService(options) };
  } catch (failure) {
    const { code, message, problem, advice = "run doctor with sudo" } = requireExpectedError(failure);
    const finding =
      code === "file_unreadable"
        ? unchecked(code, problem, advice)
        : error(
            "flags_refused",
            hideSecrets(`the service cannot start with these settings: ${message}`),
            `correct that setting, and run \`systemctl restart ${quoteForShell(name)}\`; \`quorate serve --help\` lists all settings`,
          );
    return { section: { ...section, findings: [...findings, finding] } };
  }
}

function toLocalService(options: ServeOptions): LocalService {
  const { url, caFile } = chooseServiceAddress(options);
  return { url, certFile: caFile, publicUrl: options.publicUrl };
}
