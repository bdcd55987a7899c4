/** The agent's readiness checks with real members and derived certificates, as curl and HAProxy see them. */
import { expect, test } from "vitest";
import { etcd35, findProgram, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { STEADY } from "#test/support/lab/cluster.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { copyDeployFile } from "./files.ts";

/** No interface lists this address, so only `--tls-san` puts it into the members' certificates. */
const BALANCER = "127.0.0.100";

const LISTEN_STATUS = "--listen-status=0.0.0.0:2385";

/** Requests a check from machine `n`, and returns the reason and the status code on one line. */
async function fetchCheck(lab: Lab, place: Place, n: number, path: string): Promise<string> {
  const answer = await lab.ok("curl", ["-sS", "-w", "%{http_code}", `http://10.0.1.${n}:2385${path}`], {
    place,
  });
  return answer.replace("\n", ": ");
}

function waitForPass(lab: Lab, place: Place, n: number, path: string): Promise<string> {
  return eventually(`infra${n} says yes at ${path}`, async () => {
    const answer = await fetchCheck(lab, place, n, path);
    if (!answer.endsWith(": 200")) throw new Error(answer);
    return answer;
  });
}

test.for([
  ["etcd", etcd35],
  ["quorate node", quorateNode],
] as const)(
  "a rolling restart of %s behind HAProxy follows the agents' checks",
  async ([, kind], context) => {
    const [lab, [[haproxy, member]]] = openLab(
      context,
      requireBoth(requireBoth(findProgram("haproxy"), kind), fleetsNeed),
    );
    const fleet = await Fleet.open(lab, member, 3, { hasNamespaces: true });
    const place = fleet.hub;
    fleet.image = { flags: [LISTEN_STATUS, `--tls-san=${BALANCER}`], etcdFlags: STEADY };
    const machines = await fleet.found("infra1", "infra2", "infra3");
    const config = copyDeployFile(lab, "haproxy/haproxy.cfg", {
      "bind :2379": `bind ${BALANCER}:2379`,
      "10.0.1.10": "10.0.1.1",
      "10.0.1.11": "10.0.1.2",
      "10.0.1.12": "10.0.1.3",
      "# option httpchk": "option httpchk",
      "# default-server": "default-server",
      "maxconn 5000": "maxconn 5000\n    log stderr format raw daemon",
      "timeout connect 5s": "timeout connect 5s\n    timeout check 10s\n    log global",
    });
    expect(await lab.ok(haproxy, ["-c", "-f", config])).toBe("Configuration file is valid");
    expect(await waitForPass(lab, place, 1, "/safe-to-stop")).toBe(
      "all 3 voters are healthy, so one machine may stop: 200",
    );
    expect(await fetchCheck(lab, place, 2, "/readyz")).toBe("infra2 serves clients: 200");

    const balancer = lab.start("haproxy", haproxy, ["-db", "-f", config], { place });
    await fleet.succeed("credentials --dir=app");
    const tls = ["--cacert=app/ca.pem", "--cert=app/cert.pem", "--key=app/key.pem"];
    const write = (): Promise<string> =>
      lab.ok(
        member.etcdctl,
        [`--endpoints=https://${BALANCER}:2379`, ...tls, "--command-timeout=60s", "put", "a", "b"],
        {
          place,
          env: { ETCDCTL_API: "3" },
        },
      );
    await eventually("HAProxy listens", () =>
      lab.ok("bash", ["-c", `: < /dev/tcp/${BALANCER}/2379`], { place }),
    );
    expect(await write()).toBe("OK");

    // The very next check must reflect the stop, although the previous one passed.
    await waitForPass(lab, place, 1, "/safe-to-stop");
    await machines[2].program.stop("SIGTERM");
    expect(await fetchCheck(lab, place, 1, "/safe-to-stop")).toBe("the agent of infra3 does not answer: 503");
    await balancer.waitForOutput(/Server etcd\/infra2 is DOWN/);
    await Promise.all([1, 2].map((n) => waitForPass(lab, place, n, "/readyz")));
    expect(await write()).toBe("OK");

    machines[2].start();
    await waitForPass(lab, place, 3, "/safe-to-stop");
    await balancer.waitForOutput(/Server etcd\/infra2 is UP, reason: Layer7 check passed, code: 200/);

    // The last member still accepts connections, so only its agent's check can take it out of the balancer.
    const mark = balancer.mark();
    await Promise.all(machines.slice(0, 2).map((machine) => machine.crash()));
    await balancer.waitForOutput(/Server etcd\/infra2 is DOWN, reason: Layer7 wrong status, code: 503/, mark);
    expect(await fetchCheck(lab, place, 3, "/readyz")).toBe("infra3 has no quorum: 503");
  },
);

test("a member starts although its status port is taken, and the port opens once it is free", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, fleetsNeed));
  const fleet = await Fleet.open(lab, etcd, 1, { hasNamespaces: true });
  const place = fleet.hub;
  const machine = await fleet.boot({ flags: [LISTEN_STATUS] });
  await waitForPass(lab, place, 1, "/readyz");
  expect(await fetchCheck(lab, place, 1, "/safe-to-stop")).toMatch(
    /^a cluster of 1 voter has no quorum.*: 503$/,
  );
  await machine.program.stop("SIGTERM");

  const hold = 'net.createServer().listen(2385, "10.0.1.1", () => console.log("listening"))';
  const holder = lab.start("holder", process.execPath, ["-e", hold], { place: machine });
  await holder.waitForOutput(/listening/);
  await machine
    .start()
    .waitForOutput(/cannot open the status port.*--listen-status 0.0.0.0:2385: the port is in use/);
  await eventually("the member serves", () => fleet.succeed("ctl get greeting"));
  await holder.stop("SIGKILL");
  expect(await waitForPass(lab, place, 1, "/readyz")).toBe("infra1 serves clients: 200");
});
