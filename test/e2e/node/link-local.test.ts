/** Link-local IPv6 URLs with a zone, between two network namespaces that share one link. */
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const LEFT = "[fe80::11%25eth0]";
const RIGHT = "[fe80::12%25eth0]";

async function openLink(lab: Lab): Promise<readonly [left: Place, right: Place]> {
  const left = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const holder = lab.start("right", "unshare", ["--net", "sh", "-c", "echo ready; exec sleep infinity"], {
    place: left,
  });
  await holder.waitForOutput(/ready/);
  const right: Place = {
    wrap: (command, args) => left.wrap("nsenter", [`--target=${holder.pid}`, "--net", command, ...args]),
  };
  // Without a zone, Node guesses the first link. Make that a link that leads nowhere, so that code which drops the zone
  // fails.
  const decoy =
    "ip link add x0 type veth peer name x1; ip link set x0 up; ip link set x1 up; ip address add fe80::99/64 dev x0 nodad";
  for (const place of [left, right]) await lab.ok("sh", ["-ec", decoy], { place });
  await lab.ok("sh", ["-c", `ip link add eth0 type veth peer name eth0 netns ${holder.pid}`], {
    place: left,
  });
  for (const [place, address] of [
    [left, "fe80::11"],
    [right, "fe80::12"],
  ] as const) {
    const script = `ip link set lo up; ip link set eth0 up; ip address add ${address}/64 dev eth0 nodad`;
    await lab.ok("sh", ["-ec", script], { place });
  }
  return [left, right];
}

test("etcd and quorate form a cluster over link-local addresses, and ctl reaches both", async (context) => {
  const [lab, [, [etcd, node]]] = openLab(context, requireBoth(namespaces, requireBoth(etcd35, quorateNode)));
  const [left, right] = await openLink(lab);
  const quorate = (line: string): Promise<string> => lab.ok(node.etcd, line.split(" "), { place: right });
  const service = await Quorate.start(lab, { place: left, host: LEFT });
  const token = /^http.*/m.exec(await quorate(`new --size=2 --server=${service.url}`))?.[0] ?? "";
  expect(token).toContain(service.url);
  const flags = ["--discovery", token];
  const ours = await startMember(lab, node, { name: "ours", place: left, host: LEFT, flags });
  // etcd accepts a zone in the URLs that it advertises, but not in those that it listens on.
  const theirs = await startMember(lab, etcd, {
    name: "theirs",
    place: right,
    host: "[::]",
    advertised: RIGHT,
    flags,
  });
  await waitUntilReady([ours, theirs]);

  expect(await quorate(`ctl --endpoints=${ours.clientUrl} put k v`)).toBe("OK");
  expect(await quorate(`ctl --dial-timeout=60s --discovery=${token} --endpoints= endpoint status`)).toContain(
    theirs.clientUrl,
  );
  const setInV2 = ["-sS", "-X", "PUT", "-d", "value=v", `${ours.clientUrl}/v2/keys/k`];
  expect(await lab.ok("curl", setInV2, { place: right })).toContain('"value":"v"');
  const doctor = await lab.run(node.etcd, ["doctor", token], { place: right });
  expect(doctor.output).toContain("2 of 2 members answer");
  expect(doctor.output).not.toMatch(/ERROR|NOT CHECKED/);

  const v3Token = /^http.*\/(\w+)$/m.exec(await quorate(`new --size=1 --server=${service.url}`))?.[1];
  const v3Flags = [`--discovery-token=${v3Token}`, `--discovery-endpoints=${service.url}`];
  await waitUntilReady([
    await startMember(lab, node, { name: "v3", place: right, host: RIGHT, flags: v3Flags }),
  ]);
});
