/** Configures the S3 library as the AWS CLI would be configured. */
import { S3Client, type S3ServiceException } from "@aws-sdk/client-s3";
import { defaultProvider } from "@aws-sdk/credential-provider-node";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { AwsHttpHandler } from "./aws-http-handler.ts";
import { type AwsSettings, readAwsSettings } from "./aws-settings.ts";
import { guardMetadataRequests } from "./guard-metadata-requests.ts";

/** Creates the client. @throws EnvironmentError that names the invalid setting or the unreadable file. */
export async function openS3Client(): Promise<S3Client> {
  const settings = await readAwsSettings(process.env);
  const { profile, endpoint } = settings;
  const requestHandler = new AwsHttpHandler(settings.ca);
  const client = new S3Client({
    profile,
    region: settings.region ?? (await findRegion(profile)),
    followRegionRedirects: true,
    ...(endpoint === undefined ? { ignoreConfiguredEndpointUrls: true } : { endpoint }),
    forcePathStyle: settings.isPathStyle,
    credentials: settings.keys ?? findCredentials(settings, requestHandler),
    // Servers other than Amazon's rarely support the newer checksums.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    requestHandler,
  });
  client.middlewareStack.add(
    (next) => (args) =>
      next(args).catch((error: unknown) => Promise.reject(explainResponse(error, settings))),
    { step: "initialize" },
  );
  return client;
}

/** Adds advice to the library's error if the server wants another addressing style, or is not an S3 server at all. */
function explainResponse(cause: unknown, { isPathStyle, files }: AwsSettings): unknown {
  const { name, message, $metadata } = cause as Partial<S3ServiceException>;
  const status = $metadata?.httpStatusCode;
  if (status === undefined) return cause;
  if (isPathStyle && /virtual.?host|PathStyle/i.test(`${name} ${message}`))
    return new EnvironmentError("backup_failed", getErrorMessage(cause), {
      advice: `set addressing_style = virtual under "s3 =" in ${files[0]}`,
      cause,
    });
  if (!/^Unknown(Error)?$|Deserialization error/.test(message ?? "")) return cause;
  return new EnvironmentError(
    "backup_failed",
    `the response, with status ${status}, is not from an S3 server`,
    {
      advice: "check the endpoint and its port, and any proxy",
      cause,
    },
  );
}

/**
 * Asks the instance metadata service for the region. The fallback is safe, because most other servers accept any
 * region, and AWS redirects to the right one.
 */
function findRegion(profile: string): Promise<string> {
  return guardMetadataRequests(() => new S3Client({ profile }).config.region()).catch(() => "us-east-1");
}

function findCredentials(
  { profile, files: [configFilepath, filepath] }: AwsSettings,
  requestHandler: AwsHttpHandler,
): ReturnType<typeof defaultProvider> {
  // The library's SSO client does not inherit the handler of the S3 client.
  const provider = defaultProvider({ profile, configFilepath, filepath, clientConfig: { requestHandler } });
  return (options) =>
    guardMetadataRequests(() => provider(options)).catch((cause: unknown) => {
      if (!getErrorMessage(cause).includes("from any providers")) throw cause;
      throw new EnvironmentError(
        "backup_failed",
        `found no credentials in ${configFilepath}, ${filepath} or the machine's metadata`,
        { advice: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", cause },
      );
    });
}
