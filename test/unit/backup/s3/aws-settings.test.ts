/** test/e2e/agent/outgoing/aws-cli.test.ts gives the same files to the AWS CLI. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type AwsSettings, readAwsSettings } from "#backup/s3/aws-settings.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const CONFIG = `
[default]
region = eu-west-1
[profile own]
endpoint_url = https://profile.test
[profile service]
endpoint_url = https://profile.test
services = local
s3 =
  addressing_style = virtual
[services local]
s3 =
  endpoint_url = https://service.test
[profile path]
s3 =
  addressing_style = path
[profile typo]
s3 =
  addressing_style = virtuel
[profile dangling]
services = absent
[profile bare]
endpoint_url = s3.test:9000
[profile private]
ca_bundle = /absent.pem
`;

function read(
  variables: Readonly<Record<string, string>>,
  config: string | Buffer = CONFIG,
): Promise<AwsSettings> {
  const home = createTemporaryFolder();
  writeFileSync(join(home, "config"), config);
  return readAwsSettings({ HOME: home, AWS_CONFIG_FILE: "~/config", ...variables });
}

test.for([
  [{}, { region: "eu-west-1", endpoint: undefined, isPathStyle: false, ca: undefined, keys: undefined }],
  [{ AWS_CONFIG_FILE: "/absent" }, { region: undefined }],
  [{ AWS_REGION: "first", AWS_DEFAULT_REGION: "second" }, { region: "first" }],
  [{ AWS_DEFAULT_REGION: "second" }, { region: "second" }],
  [{ AWS_PROFILE: "own" }, { endpoint: "https://profile.test", isPathStyle: true, region: undefined }],
  [{ AWS_DEFAULT_PROFILE: "own" }, { endpoint: "https://profile.test" }],
  [{ AWS_PROFILE: "service" }, { endpoint: "https://service.test", isPathStyle: false }],
  [{ AWS_PROFILE: "service", AWS_ENDPOINT_URL: "http://all.test" }, { endpoint: "http://all.test" }],
  [
    { AWS_ENDPOINT_URL: "http://all.test", AWS_ENDPOINT_URL_S3: "http://s3.test" },
    { endpoint: "http://s3.test" },
  ],
  [{ AWS_PROFILE: "own", AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: "true" }, { endpoint: undefined }],
  [{ AWS_PROFILE: "path" }, { endpoint: undefined, isPathStyle: true }],
  [
    { AWS_PROFILE: "own", AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_SESSION_TOKEN: "c" },
    { keys: { accessKeyId: "a", secretAccessKey: "b", sessionToken: "c" } },
  ],
] as const)("the AWS variables %j select %j", async ([variables, expected]) => {
  expect(await read(variables)).toMatchObject(expected);
});

test.for([
  [{ AWS_ENDPOINT_URL: "s3.test" }, /^AWS_ENDPOINT_URL is "s3.test".*; write https:\/\/s3.test$/],
  [{ AWS_ENDPOINT_URL_S3: "s3://backups" }, /^AWS_ENDPOINT_URL_S3 is .*; expected https:/],
  [{ AWS_PROFILE: "bare" }, /^endpoint_url in the profile bare .*; write https:\/\/s3.test:9000$/],
  [{ AWS_PROFILE: "absent" }, /profile "absent" is in neither \S+config nor \S+credentials/],
  [{ AWS_PROFILE: "typo" }, /"virtuel"; expected auto, path or virtual/],
  [{ AWS_PROFILE: "dangling" }, /\[services absent\]/],
  [{ AWS_PROFILE: "private" }, /cannot read \/absent.pem \(ca_bundle in the profile private\): ENOENT/],
  [{ AWS_PROFILE: "private", AWS_CA_BUNDLE: "/dev/null" }, /AWS_CA_BUNDLE.*expected a PEM certificate/],
  [{ AWS_CONFIG_FILE: "/dev/null/config" }, /cannot read \/dev\/null\/config \(AWS_CONFIG_FILE\)/],
] as const)("the AWS variables %j are rejected with their name and value", async ([variables, message]) => {
  await expect(read(variables)).rejects.toThrow(message);
});

const URL = "https://s3.test:9000";

test.for([
  `[default]\nendpoint_url: ${URL}`,
  `[default]\nENDPOINT_URL = ${URL}`,
  `\ufeff[default] old\r\nendpoint_url=${URL} # MinIO\r\n`,
  `[default]\rendpoint_url = ${URL}\r`,
  `[DEFAULT]\nendpoint_url = ${URL}\n[default]`,
  `[profile  "default"]\nendpoint_url = ${URL}`,
  `[default]\n  s3 =\n    addressing_style = path\n  endpoint_url = ${URL}`,
  `[default]\nServices: my s3\n[services 'my s3']\nS3:\n  endpoint_url = ${URL}`,
])("the AWS config %j has an endpoint", async (config) => {
  expect(await read({}, config)).toMatchObject({ endpoint: URL });
});

test("a variable in the path of an AWS file is expanded", async () => {
  expect(await read({ AWS_CONFIG_FILE: "$HOME/config" })).toMatchObject({ region: "eu-west-1" });
});

test.for([
  [`endpoint_url = ${URL}`, "line 1 of"],
  ["[default]\nendpoint_url s3.test", "line 2 of"],
  [Buffer.from(`\ufeff[default]\nendpoint_url = ${URL}`, "utf16le"), "UTF-8"],
  ["[default]\nAWS_ACCESS_KEY_ID = a", 'write "aws_access_key_id = VALUE"'],
  ["[default]\nrole_arn: a", 'write "role_arn = VALUE"'],
] as const)("an AWS config that would be misread is rejected (%#)", async ([config, message]) => {
  await expect(read({}, config)).rejects.toThrow(message);
});

test("an ordinary profile with keys is left to the S3 library", async () => {
  const config = "[default]\naws_access_key_id=a # old\naws_secret_access_key = b:c=";
  expect(await read({}, config)).toMatchObject({ keys: undefined });
});
