/** How the Ansible playbook turns an inventory into members. */
import { expect, test } from "vitest";
import { automation, EXAMPLES, prepareAutomation } from "#test/support/lab/automation.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { writeFile } from "./site.ts";

test("the playbook names a member after etcd_name, or else after its host, even with --limit", async (context) => {
  const [lab, programs] = openLab(context, automation);
  const service = await Quorate.start(lab);
  const key = "9f2c41d7e08b4a6395c1f7d20e6b83a4";
  const inventory = `[etcd]
infra0.example.com etcd_peer_url=http://10.0.1.10:2380
10.0.1.11 etcd_peer_url=http://10.0.1.11:2380 etcd_name=infra1
10.0.1.12 etcd_peer_url=http://10.0.1.12:2380 etcd_name=infra2
[etcd:vars]
quorate_service=${service.url}
quorate_key=${key}
unrelated="{{ not_defined_yet }}"
`;
  const args = ["-i", writeFile(lab, "hosts.ini", inventory), "--limit", "10.0.1.11"];
  const env = await prepareAutomation(lab, programs);
  await lab.ok(programs.ansiblePlaybook, [...args, `${EXAMPLES}/ansible/etcd-dns.yaml`], { env });

  const url = await service.curl(`-HIdempotency-Key: ${key}`, "-dmember=any=http://10.0.1.10:2380", "/new");
  const { members } = await service.status(url);
  expect(members.map(({ name }) => name)).toEqual(["infra0", "infra1", "infra2"]);
});
