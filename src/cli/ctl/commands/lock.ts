/** `lock`: holds a lock while a program runs, or until it is interrupted. Source: etcd `etcdctl/ctlv3/command/lock_command.go`. */

import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { Lock } from "#etcd-api/proto/gen/lock_pb.ts";
import { decodeRawText, encodeRawText } from "#lib/bytes/raw-text.ts";
import { goDecimal } from "#lib/flags/go-values.ts";
import { command } from "../command.ts";
import { CtlError, rejectArguments } from "../exit.ts";
import { holdWithLease } from "../hold-with-lease.ts";
import { runProgram } from "../run-program.ts";

// A retry is safe here, because the same lease keeps the same position in the queue.
const LOCK = { ...Lock.method.lock, idempotency: MethodOptions_IdempotencyLevel.IDEMPOTENT };
const UNLOCK = { ...Lock.method.unlock, idempotency: MethodOptions_IdempotencyLevel.IDEMPOTENT };

export const lock = command({
  usage: "lock <lockname> [exec-command arg1 arg2 ...]",
  more: "The command receives ETCD_LOCK_KEY and ETCD_LOCK_REV. Its exit code is passed on.",
  flags: { ttl: goDecimal("seconds until the lock is released if this process dies", 10) },
  async run(session, args, { ttl }) {
    const [name, ...program] = args;
    if (name === undefined)
      rejectArguments("lock takes a lock name argument and an optional command to execute");
    await holdWithLease(session, ttl, async ({ lease, signal, keep }) => {
      const request = { name: encodeRawText(name), lease };
      const { key, header } = await session.call(LOCK, request, { signal });
      if (program.length === 0) {
        await keep(key, "session expired");
        await session.call(UNLOCK, { key });
        return;
      }
      const failed = await runProgram(program, {
        ETCD_LOCK_KEY: decodeRawText(key),
        ETCD_LOCK_REV: String(header?.revision ?? 0),
        ...session.environment,
      });
      await session.call(UNLOCK, { key });
      if (failed !== undefined) throw new CtlError(failed.exitCode, failed.message);
    });
  },
});
