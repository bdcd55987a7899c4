/** Real servers for rclone: Azurite, which is Microsoft's emulator of Azure Storage, and rclone's own SFTP server. */
import { mkdtempSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { type Found, findProgram } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";

/** `.ci/install --ci` provides neither program. */
const toOptional = (found: Found<string>): Found<string> =>
  found.type === "found" ? found : { ...found, isOptional: true };

/** To test another version, put it first on the PATH. */
export const rclone = toOptional(findProgram("rclone"));
export const azurite = toOptional(
  findProgram("azurite-blob", [join(import.meta.dirname, "../../../../.cache/azurite/node_modules/.bin")]),
);

export interface Remote {
  /** `rclone:store:…`, which is empty. */
  readonly location: string;
  /** The variables that a client needs. */
  readonly env: Readonly<Record<string, string>>;
}

function describeRemote(program: string, path: string, options: Readonly<Record<string, string>>): Remote {
  const variables = Object.entries(options).map(
    ([name, value]) => [`RCLONE_CONFIG_STORE_${name}`, value] as const,
  );
  const PATH = `${process.env["PATH"]}${delimiter}${dirname(program)}`;
  return {
    location: `rclone:store:${path}`,
    env: { ...Object.fromEntries(variables), RCLONE_CONFIG: "/dev/null", PATH },
  };
}

/** Resolves once the container `backups` exists. */
export async function startAzurite(lab: Lab, program: string, server: string): Promise<Remote> {
  const port = await getFreePort();
  const flags = [`--blobPort=${port}`, `--location=${mkdtempSync(join(lab.dir, "azurite-"))}`];
  // rclone may be newer than Azurite, and then asks for a version of the API that Azurite does not know.
  flags.push("--skipApiVersionCheck", "--disableTelemetry", "--silent");
  await lab.start("Azurite", process.execPath, [server, ...flags]).waitForOutput(/successfully listens/);
  const ENDPOINT = `http://127.0.0.1:${port}/devstoreaccount1`;
  const remote = describeRemote(program, "backups/a b", {
    TYPE: "azureblob",
    USE_EMULATOR: "true",
    ENDPOINT,
  });
  await lab.ok(program, ["mkdir", "store:backups"], { env: remote.env });
  return remote;
}

export async function startSftp(lab: Lab, program: string): Promise<Remote> {
  const PORT = `${await getFreePort()}`;
  const flags = [`--addr=127.0.0.1:${PORT}`, "--user=test", "--pass=test", `--cache-dir=${lab.dir}/keys`];
  const env = { RCLONE_CONFIG: "/dev/null" };
  const server = lab.start(
    "SFTP",
    program,
    ["serve", "sftp", mkdtempSync(join(lab.dir, "sftp-")), ...flags],
    { env },
  );
  await server.waitForOutput(/SFTP server listening/);
  const PASS = await lab.ok(program, ["obscure", "test"], { env });
  return describeRemote(program, "backups/a b", {
    TYPE: "sftp",
    HOST: "127.0.0.1",
    PORT,
    USER: "test",
    PASS,
  });
}

export function openLocalRemote(lab: Lab, program: string): Remote {
  return describeRemote(program, join(lab.dir, "backups"), { TYPE: "local" });
}
