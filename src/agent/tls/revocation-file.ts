/** Turns `--revoked` into the revocation list that etcd reads for each connection. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { explainDiskError } from "#etcd-core/data-dir/disk-errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { parseRevokedSerials } from "#net/pki/parse-revocations.ts";
import { createRevocationList } from "#net/pki/revocation-list.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import { findTokenKey } from "../token/open-token.ts";
import { DerivedAuthority } from "./derived-authority.ts";

/**
 * Writes the list, and returns its path. It leaves a current list alone, so that a member also starts on a full disk.
 * The format is DER, because etcd 3.6 no longer reads PEM.
 * @throws EnvironmentError data_dir. The member must not start then, because it would accept the certificates.
 */
export async function writeRevocationFile({ member, revoked, token }: AgentSettings): Promise<string> {
  const folder = getAgentFolder(member.dataDir);
  const path = join(folder, "revoked.der");
  // etcd only compares serial numbers, so a member with a damaged join URL can sign its list with any key.
  const authority = new DerivedAuthority(findTokenKey(token) ?? new TokenKey(), "client CA");
  const certificates = revoked.map((serialNumber) => ({ serialNumber }));
  const { der } = await createRevocationList(await authority.createIssuer(), certificates, new Date(), []);
  const content = Buffer.from(der);
  if (isDeepStrictEqual(readSerials(path), parseRevokedSerials({ path, content }))) return path;
  try {
    makeDirectory(folder);
    await writeFileDurably(path, 0o600, [content]);
    return path;
  } catch (error) {
    throw explainDiskError("write the list of revoked certificates", error);
  }
}

function readSerials(path: string): ReadonlySet<bigint> | undefined {
  try {
    return parseRevokedSerials({ path, content: readFileSync(path) });
  } catch {
    return undefined;
  }
}
