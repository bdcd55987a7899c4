/**
 * The parts of the schemas for everything that crosses the agent's port, and for the agent's state file. Those schemas
 * drop unknown fields, so that a newer agent can add some. The limits lie far above what a real cluster reaches. Pure.
 */

import * as v from "valibot";
import type { LogPosition } from "#etcd-api/peers/log-position.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import type { Problem } from "#lib/errors.ts";
import { defineInteger, defineObject, type Schema } from "#lib/schema.ts";
import { truncate } from "#lib/truncate.ts";

/** A longer list is rejected. */
export const LIST_LENGTH_MAX = 10_000;
/** A longer name, URL or path is rejected. */
const NAME_LENGTH_MAX = 4096;
/**
 * A longer text is truncated instead of rejected, because a long error message must not make a machine look
 * unreachable.
 */
const PROSE_LENGTH_MAX = 65_536;
/** Above generation 9,007, the revisions would no longer be safe integers. */
const GENERATION_MAX = 9000;
/** The range of a Date (ECMA-262 §21.4.1.1). */
const TIME_MS_MAX = 8.64e15;

export function defineList<T>(item: Schema<T>, lengthMax = LIST_LENGTH_MAX): Schema<readonly T[]> {
  return v.pipe(v.array(item), v.maxLength(lengthMax));
}

export function definePattern(pattern: RegExp): v.GenericSchema<string> {
  return v.pipe(v.string(), v.regex(pattern));
}

export const NAME = v.pipe(v.string(), v.maxLength(NAME_LENGTH_MAX));
export const PROSE = v.pipe(
  v.string(),
  v.transform((text) => truncate(text, PROSE_LENGTH_MAX)),
);
export const COUNT = v.pipe(v.number(), v.finite(), v.minValue(0));
export const TIME = v.pipe(v.number(), v.minValue(-TIME_MS_MAX), v.maxValue(TIME_MS_MAX));
export const SIZE = defineInteger(0, LIST_LENGTH_MAX);
export const GENERATION = defineInteger(0, GENERATION_MAX);
/**
 * A generation copied from a report or a backup's name. It is capped instead of rejected, so that a forged value cannot
 * make a whole status or state invalid.
 */
export const CAPPED_GENERATION = v.pipe(COUNT, v.integer(), v.toMaxValue(GENERATION_MAX));
export const ID = definePattern(/^[0-9a-f]{1,16}$/);
export const IDS = defineList(ID);
export const ATTEMPT_ID = definePattern(/^[0-9a-f]{32}$/);
export const KEY = definePattern(/^[0-9a-f]{64}$/);
/** These two names are appended to a directory's path, so they must not be able to escape from the directory. */
export const ASIDE_FOLDER = definePattern(/^aside-[^/]{0,249}$/);
export const BACKUP_NAME = definePattern(/^\w[\w.-]{0,254}$/);
/**
 * Accepts any code, because a newer agent may send codes that this version does not know. Those match nothing, so they
 * do no harm.
 */
export const ERROR_CODE = definePattern(/^\w{1,64}$/) as Schema<ErrorCode>;

export const PROBLEM_FIELDS = { problem: PROSE, advice: v.optional(PROSE) };
export const PROBLEM = defineObject<Problem>(PROBLEM_FIELDS);

export const PORT = defineInteger(1, 65_535);

export const LOG_POSITION = defineObject<LogPosition>({ term: COUNT, index: COUNT });
