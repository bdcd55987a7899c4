/** OpenTofu and Ansible, which run the module and the playbook in examples/. */
import { cpSync, globSync } from "node:fs";
import { join } from "node:path";
import { CACHE, type Found, findProgram, requireBoth } from "./binaries.ts";
import type { Lab } from "./lab.ts";

export const EXAMPLES = join(import.meta.dirname, "../../../examples");

export interface Automation {
  readonly tofu: string;
  readonly ansiblePlaybook: string;
  /** The folder of terraform-provider-http. */
  readonly provider: string;
}

function findAutomation(): Found<Automation> {
  const programs = requireBoth(findProgram("tofu"), findProgram("ansible-playbook"));
  if (programs.type === "missing") return programs;
  const [provider] = globSync(join(CACHE, "conda/plugins/*/hashicorp/http"));
  if (provider === undefined)
    return { type: "missing", reason: "terraform-provider-http is not here: run .ci/install" };
  const [tofu, ansiblePlaybook] = programs.value;
  return { type: "found", value: { tofu, ansiblePlaybook, provider } };
}

export const automation = findAutomation();

/** Returns the variables with which both programs need neither the network nor the developer's home folder. */
export async function prepareAutomation(
  lab: Lab,
  { tofu, provider }: Automation,
): Promise<Record<string, string>> {
  const plugins = join(lab.dir, "plugins");
  const env = {
    TF_CLI_ARGS_init: `-plugin-dir=${plugins}`,
    TF_CLI_CONFIG_FILE: "/dev/null",
    ANSIBLE_HOME: join(lab.dir, ".ansible"),
    ANSIBLE_REMOTE_TEMP: join(lab.dir, ".ansible/tmp"),
    // Ansible only starts in a UTF-8 locale.
    LC_ALL: "C.UTF-8",
    no_proxy: "*",
    NO_PROXY: "*",
  };
  // conda-forge files the provider under its address in Terraform, but OpenTofu looks for it under another one.
  const required = await lab.ok(tofu, [`-chdir=${EXAMPLES}/opentofu`, "providers"], { env });
  const address = /[\w.]+\/hashicorp\/http/.exec(required)?.[0] ?? "";
  cpSync(provider, join(plugins, address), { recursive: true });
  return env;
}
