/** How `quorate leave` checks the health of a learner, which rejects the check that is used for voters. */
import { expect, test } from "vitest";
import { readEtcdctlCredentials } from "#agent/member/cluster-access.ts";
import { LeaderCluster } from "#agent/membership/remove-members.ts";
import { openOperatorAccess } from "#etcd-api/client/member-credentials.ts";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { etcdctl, READY, startMember, startSingleMember } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { getFreePort } from "#test/support/ports.ts";
import { member } from "#test/unit/discovery/support/signed-messages.ts";

test.for(selectPrograms("etcd 3.4", "etcd 3.5", "quorate node"))(
  "a learner of %s counts as healthy exactly while it runs",
  async ([, needed], context) => {
    const [lab, server] = openLab(context, needed);
    const voter = await startSingleMember(lab, server, "v");
    const peerPort = await getFreePort();
    const peerUrl = `http://127.0.0.1:${peerPort}`;
    await etcdctl(
      lab,
      server,
      [voter.clientUrl],
      "3",
      "member",
      "add",
      "l",
      "--learner",
      `--peer-urls=${peerUrl}`,
    );
    const flags = [`--initial-cluster=v=${voter.peerUrl},l=${peerUrl}`, "--initial-cluster-state=existing"];
    const learner = await startMember(lab, server, { name: "l", peerPort, flags });
    await learner.program.waitForOutput(READY);
    const { clusterId, members } = await eventually("the voter lists the learner's name", async () => {
      const view = observe(await getMembers(voter.peerUrl, { timeoutMs: 60_000 }));
      return view.members.every(({ name }) => name !== "") ? view : undefined;
    });

    const reported = members.map((each) => member(0, { ...each, id: formatId(each.id) }));
    const cluster = new LeaderCluster(
      { clusterId: formatId(clusterId), members: reported },
      openOperatorAccess(readEtcdctlCredentials({})),
    );
    lab.onClose(() => cluster.close());
    expect((await cluster.surveyLeader()).healthy.size).toBe(2);
    await learner.program.stop("SIGKILL");
    expect((await cluster.surveyLeader()).healthy.size).toBe(1);
  },
);
