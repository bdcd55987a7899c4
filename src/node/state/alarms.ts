/**
 * What is wrong with which member, as all members know it: no space left for its database, or data that differ from the
 * others'. Kept in bucket `alarm`. Pure. Source: etcd `server/etcdserver/api/v3alarm/alarms.go`.
 */

import { bytesOfLatin1, latin1Of } from "../../lib/latin1.ts";
import {
  type AlarmMember,
  AlarmType,
  decodeAlarmMember,
  encodeAlarmMember,
} from "../../wire/proto/gen/rpc.ts";
import { EMPTY_BYTES } from "../../wire/proto/wire.ts";
import type { Backend } from "../storage/backend/backend.ts";

export class Alarms {
  private readonly backend: Backend;
  /** By their key in the bucket. */
  private readonly active = new Map<string, AlarmMember>();

  constructor(backend: Backend) {
    this.backend = backend;
    for (const [key] of backend.entries("alarm")) this.active.set(key, decodeAlarmMember(bytesOfLatin1(key)));
  }

  /** Some member has it. */
  isActive(alarm: AlarmType): boolean {
    for (const member of this.active.values()) if (member.alarm === alarm) return true;
    return false;
  }

  /** By kind, then by member. @param alarm `none`: all kinds. */
  get(alarm: AlarmType): readonly AlarmMember[] {
    return [...this.active.values()]
      .filter((member) => alarm === AlarmType.none || member.alarm === alarm)
      .toSorted(inOrder);
  }

  /** @returns What is active now, and may have been before; undefined for a kind that no member knows: etcd dies of it. */
  activate(memberId: bigint, alarm: AlarmType): AlarmMember | undefined {
    if (alarm !== AlarmType.nospace && alarm !== AlarmType.corrupt) return undefined;
    const member = { memberId, alarm };
    const key = keyOf(member);
    if (!this.active.has(key)) {
      this.active.set(key, member);
      this.backend.put("alarm", key, EMPTY_BYTES);
    }
    return member;
  }

  /** @returns What is over now; undefined: that member did not have it. */
  deactivate(memberId: bigint, alarm: AlarmType): AlarmMember | undefined {
    const key = keyOf({ memberId, alarm });
    const member = this.active.get(key);
    if (member === undefined) return undefined;
    this.active.delete(key);
    this.backend.delete("alarm", key);
    return member;
  }
}

const keyOf = (member: AlarmMember): string => latin1Of(encodeAlarmMember(member));

function inOrder(a: AlarmMember, b: AlarmMember): number {
  if (a.alarm !== b.alarm) return a.alarm - b.alarm;
  return a.memberId < b.memberId ? -1 : 1;
}
