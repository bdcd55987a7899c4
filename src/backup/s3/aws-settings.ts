/** Reads the settings that the AWS CLI would use, because the S3 library ignores some of them and ranks others differently. */
import { accessSync, constants, existsSync, readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { loadSharedConfigFiles } from "@smithy/core/config";
import { EnvironmentError, getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { parsePemCertificate } from "#net/pki/key-pair.ts";
import { parseAwsFile, type AwsSection as Section } from "./aws-file.ts";

export interface AwsSettings {
  /** The config file and the credentials file, which need not exist. */
  readonly files: readonly [config: string, credentials: string];
  readonly profile: string;
  readonly region: string | undefined;
  /** Undefined for Amazon's own endpoints. */
  readonly endpoint: string | undefined;
  /** Whether the bucket's name goes into the path, and not into the host name. */
  readonly isPathStyle: boolean;
  /** The content of the CA bundle. */
  readonly ca: Buffer | undefined;
  /** Keys from the environment, which win over those of any profile. */
  readonly keys: { accessKeyId: string; secretAccessKey: string; sessionToken?: string } | undefined;
}

/** A value, and its origin for an error message. */
type Setting = readonly [value: string | undefined, source: string];

/**
 * Reads the settings from the environment and the AWS files.
 * @throws EnvironmentError that names the invalid setting or the unreadable file.
 */
export async function readAwsSettings(env: Section): Promise<AwsSettings> {
  const files = [
    locateFile(env, "AWS_CONFIG_FILE", "config"),
    locateFile(env, "AWS_SHARED_CREDENTIALS_FILE", "credentials"),
  ] as const;
  const [config, credentials] = [readSections(files[0]), readSections(files[1])];
  const profile = env["AWS_PROFILE"] || env["AWS_DEFAULT_PROFILE"] || "default";
  const named = config.get(`profile ${profile}`);
  if (profile !== "default" && named === undefined && !credentials.has(profile))
    throw createSettingError(
      `the AWS profile ${JSON.stringify(profile)} is in neither ${files.join(" nor ")}`,
      "check AWS_PROFILE and AWS_CONFIG_FILE",
    );
  const unnamed = profile === "default" ? config.get(profile) : undefined;
  const section: Section = { ...unnamed, ...named, ...credentials.get(profile) };
  const keys = readKeys(env);
  if (keys === undefined) await checkCredentials(files, profile, section);
  const fromVariable = (name: string): Setting => [env[name], name];
  const fromProfile = (name: string): Setting => [section[name], `${name} in the profile ${profile}`];

  const services = section["services"];
  const servicesSection = services === undefined ? {} : config.get(`services ${services}`);
  if (servicesSection === undefined)
    throw createSettingError(
      `the profile ${profile} names [services ${services}], which is not in ${files[0]}`,
      "add that section",
    );
  const [ignoresEndpoints] = findFirst(
    fromVariable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"),
    fromProfile("ignore_configured_endpoint_urls"),
  );
  const endpointSetting = findFirst(
    fromVariable("AWS_ENDPOINT_URL_S3"),
    fromVariable("AWS_ENDPOINT_URL"),
    [servicesSection["s3.endpoint_url"], `endpoint_url in [services ${services}]`],
    fromProfile("endpoint_url"),
  );
  const endpoint = ignoresEndpoints?.toLowerCase() === "true" ? undefined : checkEndpoint(endpointSetting);

  const style = section["s3.addressing_style"] ?? "auto";
  if (!["auto", "path", "virtual"].includes(style))
    throw createSettingError(
      `addressing_style in the profile ${profile} is ${JSON.stringify(style)}`,
      "expected auto, path or virtual",
    );
  return {
    files,
    profile,
    region: env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || section["region"],
    endpoint,
    // Servers other than Amazon's rarely have a DNS name for each bucket.
    isPathStyle: style === "path" || (style === "auto" && endpoint !== undefined),
    ca: readBundle(
      findFirst(fromVariable("AWS_CA_BUNDLE"), fromProfile("ca_bundle"), fromVariable("REQUESTS_CA_BUNDLE")),
    ),
    keys,
  };
}

function readSections(file: string): ReadonlyMap<string, Section> {
  // The AWS CLI ignores anything else than a regular file, such as /dev/null.
  const isFile = existsSync(file) && statSync(file).isFile();
  return parseAwsFile(file, isFile ? readFileSync(file, "utf8") : "");
}

/** The library finds the credentials by itself. If it overlooked them, it would use the machine's role instead. */
async function checkCredentials(
  files: AwsSettings["files"],
  profile: string,
  section: Section,
): Promise<void> {
  const { configFile, credentialsFile } = await loadSharedConfigFiles({
    configFilepath: files[0],
    filepath: files[1],
    ignoreCache: true,
  });
  const seen: Section = { ...configFile[profile], ...credentialsFile[profile] };
  const missed = Object.keys(section).find(
    (name) =>
      /^(?:aws_|credential_|sso_|role_|source_profile|web_identity_|external_id)/.test(name) &&
      seen[name] !== section[name],
  );
  if (missed !== undefined)
    throw createSettingError(
      `the S3 library cannot read ${missed} of the profile ${profile} in ${files.join(" or ")}`,
      `write "${missed} = VALUE" in lower case and without indentation, in a profile whose name has no spaces`,
    );
}

function findFirst(...settings: Setting[]): Setting {
  return settings.find(([value]) => value) ?? [undefined, ""];
}

/**
 * Returns the path of an AWS file, and throws if the file exists but is unreadable. The library would treat it as
 * empty, and would then send the backups to Amazon instead of the configured endpoint.
 */
function locateFile(env: Section, variable: string, name: string): string {
  const home = env["HOME"] || homedir();
  // systemd expands nothing in an environment file, but the AWS CLI does.
  const given = env[variable]?.replaceAll(
    /\$(?:(\w+)|\{(\w+)\})/g,
    (all, bare?: string, braced = "") => env[bare ?? braced] ?? all,
  );
  const file = given ? given.replace(/^~(?=\/)/, () => home) : join(home, ".aws", name);
  try {
    if (given || existsSync(file)) accessSync(file, constants.R_OK);
  } catch (error) {
    if (getErrorCode(error) !== "ENOENT") throw createUnreadableError(file, variable, error);
  }
  return file;
}

function checkEndpoint([url, source]: Setting): string | undefined {
  if (url === undefined || (/^https?:\/\//i.test(url) && URL.canParse(url))) return url;
  throw createSettingError(
    `${source} is ${JSON.stringify(url)}, which is not an http or https URL`,
    url.includes("://") ? "expected https://HOST or https://HOST:PORT" : `write https://${url}`,
  );
}

function readBundle([file, source]: Setting): Buffer | undefined {
  if (file === undefined) return undefined;
  let bundle: Buffer;
  try {
    bundle = readFileSync(file);
  } catch (error) {
    throw createUnreadableError(file, source, error);
  }
  parsePemCertificate(`${file} (${source})`, bundle);
  return bundle;
}

function readKeys(env: Section): AwsSettings["keys"] {
  const accessKeyId = env["AWS_ACCESS_KEY_ID"];
  const secretAccessKey = env["AWS_SECRET_ACCESS_KEY"];
  const sessionToken = env["AWS_SESSION_TOKEN"];
  if (!accessKeyId || !secretAccessKey) return undefined;
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
}

function createSettingError(problem: string, advice: string): EnvironmentError {
  return new EnvironmentError("backup_failed", problem, { advice });
}

function createUnreadableError(file: string, source: string, cause: unknown): EnvironmentError {
  const problem = `cannot read ${file} (${source}): ${getErrorCode(cause) || getErrorMessage(cause)}`;
  const advice = "for the files that a systemd unit can read, see `quorate docs reference/backup-storage`";
  return new EnvironmentError("file_unreadable", problem, { advice, cause });
}
