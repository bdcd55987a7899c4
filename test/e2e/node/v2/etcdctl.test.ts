/** Every v2 command of etcdctl 3.4 gives the same output and exit code against a quorate node and etcd 3.4. */
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd34, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { type Member, PATIENT, startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";

/** The commands run in this order. `$PEER` is the member's peer URL, and `$ID` its ID. */
const COMMANDS: readonly string[] = [
  "cluster-health",
  "member list",
  "set /greeting hello",
  "get /greeting",
  "get --quorum /greeting",
  "-o extended get /greeting",
  "-o json get /greeting",
  "set /greeting --swap-with-value hello again",
  "set --swap-with-value hello /greeting again",
  "set --swap-with-value wrong /greeting never",
  "set --swap-with-index 99 /greeting never",
  "get /absent",
  "mk /made first",
  "mk /made second",
  "mk --in-order /queue one",
  "mk --in-order --ttl 100 /queue two",
  "ls --sort /queue",
  "update /made third",
  "update /absent x",
  "mkdir /folder",
  "mkdir /folder",
  "mkdir --ttl 100 /fleeting",
  "setdir /other",
  "updatedir --ttl 200 /fleeting",
  "set /folder/a 1",
  "set /folder/b/c 2",
  "set --ttl 1000 /folder/d 3",
  "set /_hidden/x y",
  "ls --sort /",
  "ls --sort --recursive -p /",
  "ls /_hidden",
  "ls /absent",
  "get /folder",
  "set /folder x",
  "rm /folder",
  "rm --dir /folder",
  "rm --recursive /folder",
  "rm --with-value wrong /made",
  "rm --with-value third /made",
  "rm /made",
  "rmdir /other",
  "rmdir /queue",
  "rm --recursive /queue",
  "watch --after-index 4 /greeting",
  "watch --recursive --after-index 5 /",
  "member add",
  "member add again $PEER",
  "member update $ID $PEER",
  "member update 1234 $PEER",
  "member remove 1234",
  "member remove",
  "user list",
  "role list",
  "auth enable",
  "user add root:secret",
  "user add guest2:pw",
  "user add guest2:pw",
  "role add reader",
  "role add reader",
  "role grant reader --path /open/* --read",
  "role grant reader --path /open/* --readwrite",
  "role get reader",
  "role revoke reader --path /open/* --write",
  "role get reader",
  "role get absent",
  "user grant guest2 --roles reader",
  "user grant guest2 --roles reader",
  "user get guest2",
  "user get absent",
  "user list",
  "role list",
  "auth enable",
  "--username root:secret auth enable",
  "--username root:secret role remove guest",
  "get /greeting",
  "set /open/x 1",
  "--username guest2:pw get /open/x",
  "--username root:secret set /open/x 1",
  "--username guest2:pw get /open/x",
  "--username guest2:pw set /open/x 2",
  "--username guest2:wrong get /open/x",
  "--username guest2:pw user list",
  "--username root:secret user list",
  "--username root:secret user revoke guest2 --roles reader",
  "--username guest2:pw get /open/x",
  "--username root:secret user remove guest2",
  "--username root:secret role remove reader",
  "--username root:secret auth disable",
  "auth disable",
  "user list",
  "cluster-health",
];

async function recordTranscript(lab: Lab, binaries: EtcdBinaries, etcdctl: string): Promise<string[]> {
  const member = await startSingleMember(lab, binaries, "m");
  const id = await fetchMemberId(member);
  const lines: string[] = [];
  for (const command of COMMANDS) {
    const args = command
      .split(" ")
      .map((word) => (word === "$PEER" ? member.peerUrl : word === "$ID" ? id : word));
    const argv = ["--endpoints", member.clientUrl, ...PATIENT[2], ...args];
    const { code, output } = await lab.run(etcdctl, argv, { env: { ETCDCTL_API: "2" } });
    lines.push(`$ etcdctl ${command}\n${maskOutput(output, member, id)}(${code})`);
  }
  return lines;
}

async function fetchMemberId({ clientUrl }: Member): Promise<string> {
  const { members } = (await (await fetch(`${clientUrl}/v2/members`)).json()) as {
    members: { id: string }[];
  };
  return members[0]?.id ?? "";
}

function maskOutput(output: string, { clientUrl, peerUrl }: Member, id: string): string {
  return output
    .replaceAll(clientUrl, "$CLIENT")
    .replaceAll(peerUrl, "$PEER")
    .replaceAll(id, "$ID")
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME")
    .replaceAll(/"ttl":\d+/g, '"ttl":N');
}

test("every v2 command of etcdctl prints the same with a node as with etcd", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd34, quorateNode));
  const expected = await recordTranscript(lab, etcd, etcd.etcdctl);
  expect(await recordTranscript(lab, node, etcd.etcdctl)).toEqual(expected);
});

test("etcdctl watches a node, and runs a command at each change", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd34, quorateNode));
  const { clientUrl } = await startSingleMember(lab, node, "m");
  const env = { ETCDCTL_API: "2" };
  const flags = ["--endpoints", clientUrl, ...PATIENT[2]];
  const set = async (value: string): Promise<string> =>
    lab.ok(etcd.etcdctl, [...flags, "set", "/watched/key", value], { env });
  const command = [
    "exec-watch",
    "--recursive",
    "/watched",
    "--",
    "sh",
    "-c",
    "echo $ETCD_WATCH_ACTION=$ETCD_WATCH_VALUE",
  ];
  const forever = ["watch", "--forever", "--recursive", "/watched"];
  const watcher = lab.start("exec-watch", etcd.etcdctl, [...flags, ...command], { env });
  const printer = lab.start("watch", etcd.etcdctl, [...flags, ...forever], { env });
  // Watchers print nothing when they start, so repeat the change until they have seen it.
  for (let at = 0; !watcher.output.includes("set=") || !printer.output.includes("[set]"); at++)
    await set(`${at}`);
  await set("last");
  expect(await watcher.waitForOutput(/set=last/)).not.toBeNull();
  expect(await printer.waitForOutput(/\[set\] \/watched\/key\nlast/)).not.toBeNull();
});
