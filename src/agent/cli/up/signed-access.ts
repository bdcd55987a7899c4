/** The join URL of a signed local cluster. */

import { readFileSync } from "node:fs";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import type { ClusterFolder } from "#local-cluster/folder.ts";
import type { LocalCluster } from "#local-cluster/local-cluster.ts";
import type { LocalClusterAccess } from "#local-cluster/local-cluster-access.ts";
import { formatServiceUrl, type Plan } from "#local-cluster/plan.ts";
import { CertificateAccess } from "./certificate-access.ts";
import { Destroyer } from "./destroyer.ts";

export class SignedAccess extends CertificateAccess implements LocalClusterAccess {
  #joinUrl = "";

  /** Empty before `openToken`. */
  get joinUrl(): string {
    return this.#joinUrl;
  }

  /**
   * Creates the signed token unless the plan has one. It also rewrites the files for clients at every start, because
   * the folder may have moved.
   * @throws EnvironmentError folder
   */
  async openToken(plan: Plan): Promise<string> {
    const folder = this.folder;
    if (plan.discoveryUrl === "") {
      const created = await new DiscoveryClient(formatServiceUrl(plan)).create({
        size: plan.size,
        signed: true,
      });
      folder.writeCredential("join-url", `${created.url}\n`);
    }
    const { text, url, key } = loadJoinUrl(folder, plan);
    this.#joinUrl = text;
    await this.writeClientFiles(new DerivedAuthority(key, "client CA"), plan);
    return url;
  }

  createDestroyer(cluster: LocalCluster): Destroyer {
    return new Destroyer(cluster, this, this.folder);
  }

  override getVariables(plan: Plan): Environment {
    return { ...super.getVariables(plan), QUORATE_JOIN_URL: this.#joinUrl };
  }
}

function loadJoinUrl(folder: ClusterFolder, plan: Plan): { text: string; url: string; key: TokenKey } {
  const file = folder.locate("join-url");
  let problem = "it does not hold this cluster's join URL";
  try {
    const text = readFileSync(file, "utf8").trim();
    const { url, key } = requireJoinUrl(text);
    if (plan.discoveryUrl === "" || plan.discoveryUrl === url) return { text, url, key };
  } catch (error) {
    problem = getErrorMessage(error);
  }
  throw new EnvironmentError("folder", `cannot use ${file}: ${problem}`, {
    advice: `put the cluster's join URL back into that file, or delete ${folder.path} to start over`,
  });
}
