/** `lease …`: manages leases. Source: etcd `etcdctl/ctlv3/command/lease_command.go`. */

import { messageOf } from "#lib/errors.ts";
import { boolean } from "#lib/flags/flags.ts";
import { parseGoDecimal } from "#lib/flags/go-values.ts";
import { Lease, newLeaseGrantRequest } from "#wire/proto/gen/rpc.ts";
import { command } from "../command.ts";
import { ExitCode, Failure, failingWith, refuse, singleArgument } from "../exit.ts";
import { leaseId } from "../hex-ids.ts";
import { keepAlive } from "../keep-alive.ts";
import { write } from "../output.ts";
import { NO_TIMEOUT } from "../session.ts";

export const leaseGrant = command({
  usage: "grant <ttl>",
  more: "TTL is in seconds.",
  async run(session, args) {
    const given = singleArgument(args, "lease grant command needs TTL argument");
    const request = newLeaseGrantRequest({ ttl: secondsOf(given) });
    const { client, show } = await session.connect();
    const response = await failingWith(
      { exitCode: ExitCode.error, message: (why) => `failed to grant lease (${why})` },
      client.call(Lease.LeaseGrant, request, session),
    );
    show("leaseGrant", { response });
  },
});

export const leaseRevoke = command({
  usage: "revoke <leaseID>",
  more: "Also deletes the keys attached to the lease.",
  async run(session, args) {
    const given = singleArgument(args, "lease revoke command needs 1 argument");
    const id = leaseId(given);
    const { client, show } = await session.connect();
    const response = await failingWith(
      { exitCode: ExitCode.error, message: (why) => `failed to revoke lease (${why})` },
      client.call(Lease.LeaseRevoke, { id }, session),
    );
    show("leaseRevoke", { response, id });
  },
});

export const leaseTimeToLive = command({
  usage: "timetolive <leaseID> [options]",
  flags: { keys: boolean("also print the lease's keys") },
  async run(session, args, { keys }) {
    const given = singleArgument(args, "lease timetolive command needs lease ID as argument");
    const { client, show } = await session.connect();
    const response = await failingWith(
      { exitCode: ExitCode.badConnection },
      client.call(Lease.LeaseTimeToLive, { id: leaseId(given), keys }, NO_TIMEOUT),
    );
    show("leaseTimeToLive", { response, hasKeys: keys });
  },
});

export const leaseList = command({
  usage: "list",
  async run(session) {
    const { client, show } = await session.connect();
    const call = client.call(Lease.LeaseLeases, {}, NO_TIMEOUT);
    show("leases", { response: await failingWith({ exitCode: ExitCode.badConnection }, call) });
  },
});

export const leaseKeepAlive = command({
  usage: "keep-alive [options] <leaseID>",
  more: "Runs until interrupted, or until the lease expires or is revoked.",
  flags: { once: boolean("renew the lease once and exit") },
  async run(session, args, { once }) {
    const given = singleArgument(args, "lease keep-alive command needs lease ID as argument");
    const id = leaseId(given);
    const { client, show } = await session.connect();
    const renewals = keepAlive(client, id);
    for (;;) {
      const { done, value } = await failingWith({ exitCode: ExitCode.badConnection }, renewals.next());
      if (done === true) break;
      show("leaseKeepAlive", { response: value });
      if (once) {
        await renewals.return();
        return;
      }
    }
    if (once) throw new Failure(ExitCode.badConnection, "etcdserver: requested lease not found");
    if (session.values.writeOut === "simple")
      write(`lease ${id.toString(16).padStart(16, "0")} expired or revoked.\n`);
  },
});

function secondsOf(text: string): number {
  try {
    return parseGoDecimal(text);
  } catch (error) {
    return refuse(`bad TTL (${messageOf(error)})`);
  }
}
