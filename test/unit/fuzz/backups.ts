/** Fuzzes the names and contents that a backup destination returns. Any change is rejected, and yields no wrong byte. */
import { deepStrictEqual, ok, strictEqual } from "node:assert";
import {
  formatPieceName,
  parseChain,
  parsePieceName,
  readEvents,
  readRecords,
} from "#agent/backup/pieces/piece-format.ts";
import { createEncryptedFormat, PLAIN_FORMAT } from "#backup/backup-format.ts";
import type { BackupInfo } from "#backup/backup-info.ts";
import { compress, decompress } from "#backup/compression.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { catchRejection, hasCode } from "#lib/errors.ts";
import { Random } from "#test/sim/random.ts";
import { deleteEvent, KEYS, putEvent, toRecord } from "#test/unit/agent/backup/pieces/stored-chain.ts";
import { collectBytes } from "#test/unit/backup/memory-destination.ts";

const BACKUPS = 8;
const NAMES = 400;
const CONTENTS = 12;
const SEGMENT = 1024 * 1024;
const FORMAT = createEncryptedFormat(new TokenKey("0".repeat(64)));

export async function fuzzBackups(seed: number): Promise<number> {
  const random = new Random(seed);
  for (let count = 0; count < BACKUPS; count += 1) {
    const info = {
      time: random.below(2 ** 30) * 3001,
      clusterId: random.below(2 ** 30).toString(16),
      lastEntry: { term: random.between(1, 99), index: random.below(2 ** 30) },
      generation: random.between(1, 12),
      revision: random.pick([0, random.below(2 ** 30), Number.MAX_SAFE_INTEGER]),
      ...(random.chance(500) && { uncompressedBytes: random.below(2 ** 30) }),
    };
    const name = FORMAT.formatName(info);
    deepStrictEqual(FORMAT.parse(name), info);
    for (let step = 0; step < NAMES; step += 1) {
      const changed = damage(random, Buffer.from(name)).toString();
      strictEqual(FORMAT.parse(changed) !== undefined, changed === name, changed);
      const plainName = damage(random, Buffer.from(PLAIN_FORMAT.formatName(info))).toString();
      ok(PLAIN_FORMAT.parse(plainName) === undefined || /^discovery-\d{8}T\d{6}Z\.db$/.test(plainName));
    }

    fuzzPieces(random, info);
    await fuzzCompression(random, Buffer.alloc(random.below(SEGMENT), name));

    const plain = Buffer.alloc(Math.max(0, random.below(3) * SEGMENT + random.between(-90, 90)), name);
    const sealed = await collectBytes(FORMAT.seal(name, [plain]));
    for (let step = 0; step < CONTENTS; step += 1) {
      const changed = damage(random, sealed);
      const cut = random.below(changed.length + 1);
      let at = 0;
      let isAccepted = true;
      try {
        for await (const chunk of FORMAT.open(name, [changed.subarray(0, cut), changed.subarray(cut)]))
          ok(plain.subarray(at, (at += chunk.length)).equals(chunk), "wrong bytes");
        strictEqual(at, plain.length);
      } catch (error) {
        if (!hasCode(error, "backup_damaged")) throw error;
        isAccepted = false;
      }
      strictEqual(isAccepted, changed.equals(sealed));
    }
  }
  return BACKUPS * (2 * NAMES + CONTENTS);
}

/** Only a holder of the secret could store such content. It may be rejected, but must never exceed its size. */
async function fuzzCompression(random: Random, plain: Buffer): Promise<void> {
  const compressed = await collectBytes(compress([plain]));
  for (let step = 0; step < CONTENTS; step += 1) {
    let bytes = 0;
    try {
      for await (const chunk of decompress([damage(random, compressed)], plain.length)) bytes += chunk.length;
      strictEqual(bytes, plain.length);
    } catch (error) {
      if (!hasCode(error, "backup_damaged")) throw error;
      ok(bytes <= plain.length);
    }
  }
}

function fuzzPieces(random: Random, backup: BackupInfo): void {
  const { time, revision, lastEntry } = backup;
  const piece = { time, firstRevision: random.below(2 ** 30), revision, lastEntry };
  const name = formatPieceName(KEYS, backup, piece);
  const content = Buffer.concat([
    ...toRecord(3, putEvent("a", 2), deleteEvent("a", 3)),
    ...toRecord(4, putEvent("b", 4)),
  ]);
  deepStrictEqual(parsePieceName(KEYS, backup, name), piece);
  for (let step = 0; step < NAMES; step += 1) {
    const changed = damage(random, Buffer.from(name)).toString();
    strictEqual(parsePieceName(KEYS, backup, changed) !== undefined, changed === name, changed);
    ok(Number.isFinite(parseChain(KEYS, changed)?.time ?? 0));
    // Only a holder of the secret could store such content. It may be rejected, but must cause no other error.
    catchRejection(() =>
      Array.from(readRecords(damage(random, content)), ({ body }) => [...readEvents(body)]),
    );
  }
}

/** Cuts, repeats, inserts or replaces bytes, mostly near the borders of segments. */
function damage(random: Random, bytes: Buffer): Buffer {
  const drawOffset = (): number =>
    bytes.length > SEGMENT / 2 && random.chance(800)
      ? Math.max(0, random.below(3) * SEGMENT + random.pick([0, 40, random.between(-20, 60)]))
      : random.below(bytes.length + 1);
  const at = drawOffset();
  const inserted = random.pick([[], [random.below(256)], [random.between(48, 57)]]);
  const rest = random.pick([at, at + 1, drawOffset(), bytes.length]);
  return Buffer.concat([bytes.subarray(0, at), Buffer.from(inserted), bytes.subarray(rest)]);
}
