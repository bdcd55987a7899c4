/**
 * The replicated alarms of all members (NOSPACE and CORRUPT), stored in the bucket `alarm`. Pure.
 * Source: etcd `server/etcdserver/api/v3alarm/alarms.go`.
 */

import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { type AlarmMember, AlarmType, decodeAlarmMember, encodeAlarmMember } from "#wire/proto/gen/rpc.ts";
import { EMPTY_BYTES } from "#wire/proto/wire.ts";
import type { Backend } from "../storage/backend.ts";

export class Alarms {
  readonly #backend: Backend;
  /** Active alarms by their key in the bucket. */
  readonly #active = new Map<string, AlarmMember>();

  constructor(backend: Backend) {
    this.#backend = backend;
    for (const [key] of backend.entries("alarm")) this.#active.set(key, decodeAlarmMember(encodeLatin1(key)));
  }

  /** Whether any member has this alarm. */
  isActive(alarm: AlarmType): boolean {
    for (const member of this.#active.values()) if (member.alarm === alarm) return true;
    return false;
  }

  /** Lists alarms sorted by type, then by member. @param alarm `none` selects all types. */
  get(alarm: AlarmType): readonly AlarmMember[] {
    return [...this.#active.values()]
      .filter((member) => alarm === AlarmType.none || member.alarm === alarm)
      .toSorted(compareAlarms);
  }

  /**
   * Raises an alarm, unless it is already active. Returns undefined for an unknown alarm type, which would crash etcd.
   */
  activate(memberId: bigint, alarm: AlarmType): AlarmMember | undefined {
    if (alarm !== AlarmType.nospace && alarm !== AlarmType.corrupt) return undefined;
    const member = { memberId, alarm };
    const key = toAlarmKey(member);
    if (!this.#active.has(key)) {
      this.#active.set(key, member);
      this.#backend.put("alarm", key, EMPTY_BYTES);
    }
    return member;
  }

  /** Clears an alarm. Returns undefined if the member did not have it. */
  deactivate(memberId: bigint, alarm: AlarmType): AlarmMember | undefined {
    const key = toAlarmKey({ memberId, alarm });
    const member = this.#active.get(key);
    if (member === undefined) return undefined;
    this.#active.delete(key);
    this.#backend.delete("alarm", key);
    return member;
  }
}

const toAlarmKey = (member: AlarmMember): string => decodeLatin1(encodeAlarmMember(member));

function compareAlarms(a: AlarmMember, b: AlarmMember): number {
  if (a.alarm !== b.alarm) return a.alarm - b.alarm;
  return a.memberId < b.memberId ? -1 : 1;
}
