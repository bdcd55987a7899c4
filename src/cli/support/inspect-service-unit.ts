/** Reads the settings of a unit that starts `quorate serve`, for doctor. */
import { readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import type { LocalService } from "#tools/doctor/diagnose-service.ts";
import type { ServiceUnit } from "#tools/doctor/files/unit.ts";
import { error, type ReportSection, unchecked } from "#tools/doctor/finding.ts";
import { requireExpectedError } from "#tools/doctor/node-messages.ts";
import { chooseServiceAddress } from "./installed-service.ts";

export interface InspectedService {
  readonly section: ReportSection;
  /** Undefined if the settings do not say where the service listens. */
  readonly service?: LocalService;
}

/** Checks the unit's settings with the service's own parser. Settings that it rejects become a finding. */
export function inspectServiceUnit({
  name,
  origin,
  argv,
  environment,
  findings,
}: ServiceUnit): InspectedService {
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
            `correct that setting, and run \`systemctl restart ${name}\`; \`quorate serve --help\` lists all settings`,
          );
    return { section: { ...section, findings: [...findings, finding] } };
  }
}

export function toLocalService(options: ServeOptions): LocalService {
  const { url, caFile } = chooseServiceAddress(options);
  return { url, certFile: caFile, publicUrl: options.publicUrl };
}
