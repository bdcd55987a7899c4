/** `lease …`: manages leases. Source: etcd `etcdctl/ctlv3/command/lease_command.go`. */

import { setTimeout as sleep } from "node:timers/promises";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { boolean } from "#lib/flags/flags.ts";
import { parseGoDecimal } from "#lib/flags/go-values.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { clampTimerMs } from "#lib/timer-ms.ts";
import { canReopen } from "#wire/client/retry-call.ts";
import { Lease, type LeaseKeepAliveResponse, newLeaseGrantRequest } from "#wire/proto/gen/rpc.ts";
import { command } from "../command.ts";
import { CtlError, ExitCode, failWith, getSingleArgument, rejectArguments } from "../exit.ts";
import { parseLeaseId } from "../hex-ids.ts";
import { write } from "../output.ts";
import { bytesField, type FieldLine, field, headerFields, idField } from "../printers/fields.ts";
import { confirmation, responseFormats } from "../printers/formats.ts";
import { jsonBytes, jsonList, withHeader } from "../printers/json.ts";

const formatLeaseId = (id: bigint): string => id.toString(16).padStart(16, "0");

function leaseFields(response: LeaseKeepAliveResponse): FieldLine[] {
  return [...headerFields(response), idField("ID", response.id, 16), field("TTL", response.ttl)];
}

const GRANTED = responseFormats(Lease.LeaseGrant, {
  simple: ({ id, ttl }) => `lease ${formatLeaseId(id)} granted with TTL(${ttl}s)\n`,
  json: (response) =>
    withHeader(response, { ID: response.id, TTL: response.ttl, Error: toGoJsonString(response.error) }),
  fields: leaseFields,
});

export const leaseGrant = command({
  usage: "grant <ttl>",
  more: "TTL is in seconds.",
  async run(session, args) {
    const ttl = parseTtl(getSingleArgument(args, "lease grant command needs TTL argument"));
    await session
      .callAndPrint(Lease.LeaseGrant, newLeaseGrantRequest({ ttl }), GRANTED)
      .catch(failWith(ExitCode.error, (why) => `failed to grant lease (${why})`));
  },
});

export const leaseRevoke = command({
  usage: "revoke <leaseID>",
  more: "Also deletes the keys attached to the lease.",
  async run(session, args) {
    const id = parseLeaseId(getSingleArgument(args, "lease revoke command needs 1 argument"));
    await session
      .callAndPrint(Lease.LeaseRevoke, { id }, confirmation(`lease ${formatLeaseId(id)} revoked`))
      .catch(failWith(ExitCode.error, (why) => `failed to revoke lease (${why})`));
  },
});

export const leaseTimeToLive = command({
  usage: "timetolive <leaseID> [options]",
  flags: { keys: boolean("also print the lease's keys") },
  async run(session, args, flags) {
    const given = getSingleArgument(args, "lease timetolive command needs lease ID as argument");
    const formats = responseFormats(Lease.LeaseTimeToLive, {
      simple({ id, ttl, grantedTtl, keys }) {
        if (grantedTtl === 0 && ttl === -1) return `lease ${formatLeaseId(id)} already expired\n`;
        const attached = flags.keys
          ? `, attached keys([${keys.map((key) => decodeRawText(key)).join(" ")}])`
          : "";
        return `lease ${formatLeaseId(id)} granted with TTL(${grantedTtl}s), remaining(${ttl}s)${attached}\n`;
      },
      json(response) {
        const keys = response.keys.length === 0 ? "null" : jsonList(response.keys.map(jsonBytes));
        return withHeader(response, {
          id: response.id,
          ttl: response.ttl,
          "granted-ttl": response.grantedTtl,
          keys,
        });
      },
      fields: (response) => [
        ...leaseFields(response),
        field("GrantedTTL", response.grantedTtl),
        ...response.keys.map((key) => bytesField("Key", key)),
      ],
    });
    await session
      .callAndPrint(Lease.LeaseTimeToLive, { id: parseLeaseId(given), keys: flags.keys }, formats)
      .catch(failWith(ExitCode.badConnection));
  },
});

const LEASES = responseFormats(Lease.LeaseLeases, {
  simple: ({ leases }) =>
    `found ${leases.length} leases\n${leases.map(({ id }) => `${formatLeaseId(id)}\n`).join("")}`,
  json: (response) =>
    withHeader(response, { leases: jsonList(response.leases.map(({ id }) => `{"id":${id}}`)) }),
  fields: (response) => [
    ...headerFields(response),
    ...response.leases.map(({ id }) => idField("ID", id, 16)),
  ],
});

export const leaseList = command({
  usage: "list",
  run: (session) =>
    session.callAndPrint(Lease.LeaseLeases, {}, LEASES).catch(failWith(ExitCode.badConnection)),
});

/**
 * Renew with unary calls instead of a stream, so that the client can retry each renewal at another member or with a new
 * auth token.
 */
const RENEW = { ...Lease.LeaseKeepAlive, type: "unary" } as const;
const RETRY_MS = 500;

const RENEWED = responseFormats(RENEW, {
  simple: ({ id, ttl }) => `lease ${formatLeaseId(id)} keepalived with TTL(${ttl})\n`,
  json: (response) => withHeader(response, { ID: response.id, TTL: response.ttl }),
  fields: leaseFields,
});

export const leaseKeepAlive = command({
  usage: "keep-alive [options] <leaseID>",
  more: "Runs until interrupted, or until the lease expires or is revoked.",
  flags: { once: boolean("renew the lease once and exit") },
  async run(session, args, { once }) {
    const id = parseLeaseId(getSingleArgument(args, "lease keep-alive command needs lease ID as argument"));
    for (let expiresAt = Number.POSITIVE_INFINITY; Date.now() < expiresAt; ) {
      const response = await session
        .call(RENEW, { id })
        .catch((error: unknown) => (canReopen(error) ? undefined : failWith(ExitCode.badConnection)(error)));
      if (response === undefined) await sleep(RETRY_MS);
      else if (response.ttl <= 0) break;
      else {
        session.print(RENEWED, response);
        if (once) return;
        expiresAt = Date.now() + response.ttl * 1000;
        await sleep(clampTimerMs((response.ttl * 1000) / 3));
      }
    }
    if (once) throw new CtlError(ExitCode.badConnection, "etcdserver: requested lease not found");
    if (session.values.writeOut === "simple") write(`lease ${formatLeaseId(id)} expired or revoked.\n`);
  },
});

function parseTtl(text: string): number {
  try {
    return parseGoDecimal(text);
  } catch (error) {
    return rejectArguments(`bad TTL (${getErrorMessage(error)})`);
  }
}
