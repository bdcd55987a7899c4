/** `lease …`: manages leases. Source: etcd `etcdctl/ctlv3/command/lease_command.go`. */

import { setTimeout as sleep } from "node:timers/promises";
import { canReopen } from "#etcd-api/client/retry-call.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { Lease, type LeaseKeepAliveResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { boolean } from "#lib/flags/flags.ts";
import { parseGoDecimal } from "#lib/flags/go-values.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { clampTimerMs } from "#lib/time/timer-ms.ts";
import { command } from "../command.ts";
import { CtlError, ExitCode, failWith, getSingleArgument, rejectArguments } from "../exit.ts";
import { parseLeaseId } from "../hex-ids.ts";
import { write } from "../output.ts";
import { bytesField, type FieldLine, field, headerFields, idField } from "../printers/fields.ts";
import { confirmation, responseFormats } from "../printers/formats.ts";
import { jsonBytes, jsonList, withHeader } from "../printers/json.ts";

const formatLeaseId = (id: bigint): string => id.toString(16).padStart(16, "0");

function leaseFields(response: Pick<LeaseKeepAliveResponse, "header" | "ID" | "TTL">): FieldLine[] {
  return [...headerFields(response), idField("ID", response.ID, 16), field("TTL", response.TTL)];
}

const GRANTED = responseFormats(Lease.method.leaseGrant, {
  simple: ({ ID, TTL }) => `lease ${formatLeaseId(ID)} granted with TTL(${TTL}s)\n`,
  json: (response) =>
    withHeader(response, { ID: response.ID, TTL: response.TTL, Error: toGoJsonString(response.error) }),
  fields: leaseFields,
});

export const leaseGrant = command({
  usage: "grant <ttl>",
  more: "TTL is in seconds.",
  async run(session, args) {
    const ttl = parseTtl(getSingleArgument(args, "lease grant command needs TTL argument"));
    await session
      .callAndPrint(Lease.method.leaseGrant, { TTL: ttl }, GRANTED)
      .catch(failWith(ExitCode.error, (why) => `failed to grant lease (${why})`));
  },
});

export const leaseRevoke = command({
  usage: "revoke <leaseID>",
  more: "Also deletes the keys attached to the lease.",
  async run(session, args) {
    const id = parseLeaseId(getSingleArgument(args, "lease revoke command needs 1 argument"));
    await session
      .callAndPrint(Lease.method.leaseRevoke, { ID: id }, confirmation(`lease ${formatLeaseId(id)} revoked`))
      .catch(failWith(ExitCode.error, (why) => `failed to revoke lease (${why})`));
  },
});

export const leaseTimeToLive = command({
  usage: "timetolive <leaseID> [options]",
  flags: { keys: boolean("also print the lease's keys") },
  async run(session, args, flags) {
    const given = getSingleArgument(args, "lease timetolive command needs lease ID as argument");
    const formats = responseFormats(Lease.method.leaseTimeToLive, {
      simple({ ID: id, TTL, grantedTTL, keys }) {
        if (grantedTTL === 0n && TTL === -1n) return `lease ${formatLeaseId(id)} already expired\n`;
        const attached = flags.keys
          ? `, attached keys([${keys.map((key) => decodeRawText(key)).join(" ")}])`
          : "";
        return `lease ${formatLeaseId(id)} granted with TTL(${grantedTTL}s), remaining(${TTL}s)${attached}\n`;
      },
      json(response) {
        const keys = response.keys.length === 0 ? "null" : jsonList(response.keys.map(jsonBytes));
        return withHeader(response, {
          id: response.ID,
          ttl: response.TTL,
          "granted-ttl": response.grantedTTL,
          keys,
        });
      },
      fields: (response) => [
        ...leaseFields(response),
        field("GrantedTTL", response.grantedTTL),
        ...response.keys.map((key) => bytesField("Key", key)),
      ],
    });
    await session
      .callAndPrint(Lease.method.leaseTimeToLive, { ID: parseLeaseId(given), keys: flags.keys }, formats)
      .catch(failWith(ExitCode.badConnection));
  },
});

const LEASES = responseFormats(Lease.method.leaseLeases, {
  simple: ({ leases }) =>
    `found ${leases.length} leases\n${leases.map(({ ID }) => `${formatLeaseId(ID)}\n`).join("")}`,
  json: (response) =>
    withHeader(response, { leases: jsonList(response.leases.map(({ ID }) => `{"id":${ID}}`)) }),
  fields: (response) => [
    ...headerFields(response),
    ...response.leases.map(({ ID }) => idField("ID", ID, 16)),
  ],
});

export const leaseList = command({
  usage: "list",
  run: (session) =>
    session.callAndPrint(Lease.method.leaseLeases, {}, LEASES).catch(failWith(ExitCode.badConnection)),
});

/**
 * Renew with unary calls instead of a stream, so that the client can retry each renewal at another member or with a new
 * auth token.
 */
const RENEW = { ...Lease.method.leaseKeepAlive, methodKind: "unary" } as const;
const RETRY_MS = 500;

const RENEWED = responseFormats(RENEW, {
  simple: ({ ID, TTL }) => `lease ${formatLeaseId(ID)} keepalived with TTL(${TTL})\n`,
  json: (response) => withHeader(response, { ID: response.ID, TTL: response.TTL }),
  fields: leaseFields,
});

export const leaseKeepAlive = command({
  usage: "keep-alive [options] <leaseID>",
  more: "Runs until interrupted, or until the lease expires or is revoked.",
  flags: { once: boolean("renew the lease once and exit") },
  async run(session, args, { once }) {
    const id = parseLeaseId(getSingleArgument(args, "lease keep-alive command needs lease ID as argument"));
    for (let expiresAt = Number.POSITIVE_INFINITY; Date.now() < expiresAt;) {
      const response = await session
        .call(RENEW, { ID: id })
        .catch((error: unknown) => (canReopen(error) ? undefined : failWith(ExitCode.badConnection)(error)));
      if (response === undefined) await sleep(RETRY_MS);
      else if (response.TTL <= 0n) break;
      else {
        session.print(RENEWED, response);
        if (once) return;
        const ttlMs = toNumber(response.TTL) * 1000;
        expiresAt = Date.now() + ttlMs;
        await sleep(clampTimerMs(ttlMs / 3));
      }
    }
    if (once) throw new CtlError(ExitCode.badConnection, "etcdserver: requested lease not found");
    if (session.values.writeOut === "simple") write(`lease ${formatLeaseId(id)} expired or revoked.\n`);
  },
});

function parseTtl(text: string): bigint {
  try {
    return BigInt(parseGoDecimal(text));
  } catch (error) {
    return rejectArguments(`bad TTL (${getErrorMessage(error)})`);
  }
}
