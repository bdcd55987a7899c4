/** Runs the OpenTofu module and the Ansible playbook of examples/ as their users do, behind one interface. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Automation, EXAMPLES, prepareAutomation } from "#test/support/lab/automation.ts";
import type { Finished, Lab, Place } from "#test/support/lab/lab.ts";

/** The input of the module and of the playbook. */
export interface Code {
  readonly service: string;
  readonly key: string;
  readonly accessKey?: string;
  /** Peer URLs by name. */
  readonly members: Readonly<Record<string, string>>;
  readonly settings: Readonly<Record<string, string>>;
}

export interface Tool {
  /** `tofu plan`, or `ansible-playbook --check`. */
  plan(code: Code): Promise<Finished>;
  apply(code: Code): Promise<Finished>;
}

export type ToolOpener = (lab: Lab, place: Place, programs: Automation) => Promise<Tool>;

export const openModule: ToolOpener = async (lab, place, programs) => {
  const { tofu } = programs;
  const options = { place, env: await prepareAutomation(lab, programs) };
  // Entering a namespace resets the working directory.
  const folder = `-chdir=${lab.dir}`;
  writeFileSync(
    join(lab.dir, "main.tf"),
    `variable "code" {}
module "etcd_dns" {
  source     = "${EXAMPLES}/opentofu"
  service    = var.code.service
  key        = var.code.key
  access_key = try(var.code.accessKey, "")
  members    = var.code.members
  settings   = var.code.settings
}
output "domain" { value = module.etcd_dns.domain }
output "url" {
  value     = module.etcd_dns.url
  sensitive = true
}\n`,
  );
  await lab.ok(tofu, [folder, "init"], options);
  const run = (code: Code, ...args: string[]) => {
    writeFileSync(join(lab.dir, "terraform.tfvars.json"), JSON.stringify({ code }));
    return lab.run(tofu, [folder, ...args, "-no-color"], options);
  };
  return { plan: (code) => run(code, "plan"), apply: (code) => run(code, "apply", "-auto-approve") };
};

export const openPlaybook: ToolOpener = async (lab, place, programs) => {
  const options = { place, env: await prepareAutomation(lab, programs) };
  const inventory = join(lab.dir, "inventory.json");
  const playbook = join(lab.dir, "site.yaml");
  writeFileSync(
    playbook,
    `- import_playbook: ${EXAMPLES}/ansible/etcd-dns.yaml
- hosts: etcd
  gather_facts: false
  tasks:
    - debug: { var: etcd_domain }\n`,
  );
  const run = (code: Code, ...args: string[]) => {
    const hosts = Object.entries(code.members).map(([name, url]) => [
      `${name}.example.com`,
      { etcd_peer_url: url },
    ]);
    const vars = {
      quorate_service: code.service,
      quorate_key: code.key,
      quorate_access_key: code.accessKey,
      quorate_settings: code.settings,
    };
    writeFileSync(inventory, JSON.stringify({ etcd: { hosts: Object.fromEntries(hosts), vars } }));
    // At this level, Ansible prints the arguments and the result of every task that does not hide them.
    const verbose = "-vvv";
    return lab.run(programs.ansiblePlaybook, [verbose, "-i", inventory, ...args, playbook], options);
  };
  return { plan: (code) => run(code, "--check"), apply: (code) => run(code) };
};
