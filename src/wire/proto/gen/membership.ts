/** Messages of `membership.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import { Slab } from "../slab.ts";
import { emptyWriter, Reader, type Writer } from "../wire.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface RaftAttributes {
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

export const RAFT_ATTRIBUTES: RaftAttributes = {
  peerUrls: [],
  isLearner: false,
};

export function newRaftAttributes(fields: Partial<RaftAttributes> = {}): RaftAttributes {
  return {
    peerUrls: fields.peerUrls ?? [],
    isLearner: fields.isLearner ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeRaftAttributes(bytes: Uint8Array): RaftAttributes {
  return readRaftAttributes(new Reader(bytes, "RaftAttributes"), RAFT_ATTRIBUTES);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readRaftAttributes(reader: Reader, base: RaftAttributes): RaftAttributes {
  const peerUrls = base.peerUrls.slice();
  let isLearner = base.isLearner;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        peerUrls.push(reader.string());
        break;
      case 2:
        isLearner = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { peerUrls, isLearner };
}

export function encodeRaftAttributes(message: RaftAttributes): Uint8Array {
  const writer = emptyWriter();
  writeRaftAttributes(writer, message);
  return slab.copy(writer.view());
}

export function writeRaftAttributes(writer: Writer, message: RaftAttributes): void {
  for (const item of message.peerUrls) writer.string(1, item);
  if (message.isLearner) writer.bool(2, message.isLearner);
}

export interface Attributes {
  readonly name: string;
  readonly clientUrls: readonly string[];
}

export const ATTRIBUTES: Attributes = {
  name: "",
  clientUrls: [],
};

export function newAttributes(fields: Partial<Attributes> = {}): Attributes {
  return {
    name: fields.name ?? "",
    clientUrls: fields.clientUrls ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeAttributes(bytes: Uint8Array): Attributes {
  return readAttributes(new Reader(bytes, "Attributes"), ATTRIBUTES);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAttributes(reader: Reader, base: Attributes): Attributes {
  let name = base.name;
  const clientUrls = base.clientUrls.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      case 2:
        clientUrls.push(reader.string());
        break;
      default:
        reader.skip();
    }
  }
  return { name, clientUrls };
}

export function encodeAttributes(message: Attributes): Uint8Array {
  const writer = emptyWriter();
  writeAttributes(writer, message);
  return slab.copy(writer.view());
}

export function writeAttributes(writer: Writer, message: Attributes): void {
  if (message.name !== "") writer.string(1, message.name);
  for (const item of message.clientUrls) writer.string(2, item);
}

export interface Member {
  readonly id: bigint;
  readonly raftAttributes: RaftAttributes | undefined;
  readonly memberAttributes: Attributes | undefined;
}

export const MEMBER: Member = {
  id: 0n,
  raftAttributes: undefined,
  memberAttributes: undefined,
};

export function newMember(fields: Partial<Member> = {}): Member {
  return {
    id: fields.id ?? 0n,
    raftAttributes: fields.raftAttributes,
    memberAttributes: fields.memberAttributes,
  };
}

/** @throws RefusedError malformed_message */
export function decodeMember(bytes: Uint8Array): Member {
  return readMember(new Reader(bytes, "Member"), MEMBER);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMember(reader: Reader, base: Member): Member {
  let id = base.id;
  let raftAttributes = base.raftAttributes;
  let memberAttributes = base.memberAttributes;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.uint64();
        break;
      case 2:
        raftAttributes = readRaftAttributes(reader.message("RaftAttributes"), raftAttributes ?? RAFT_ATTRIBUTES);
        break;
      case 3:
        memberAttributes = readAttributes(reader.message("Attributes"), memberAttributes ?? ATTRIBUTES);
        break;
      default:
        reader.skip();
    }
  }
  return { id, raftAttributes, memberAttributes };
}

export function encodeMember(message: Member): Uint8Array {
  const writer = emptyWriter();
  writeMember(writer, message);
  return slab.copy(writer.view());
}

export function writeMember(writer: Writer, message: Member): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
  if (message.raftAttributes !== undefined) {
    const body = writer.begin(2);
    writeRaftAttributes(writer, message.raftAttributes);
    writer.end(body);
  }
  if (message.memberAttributes !== undefined) {
    const body = writer.begin(3);
    writeAttributes(writer, message.memberAttributes);
    writer.end(body);
  }
}

export interface ClusterVersionSetRequest {
  readonly ver: string;
}

export const CLUSTER_VERSION_SET_REQUEST: ClusterVersionSetRequest = {
  ver: "",
};

export function newClusterVersionSetRequest(fields: Partial<ClusterVersionSetRequest> = {}): ClusterVersionSetRequest {
  return {
    ver: fields.ver ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeClusterVersionSetRequest(bytes: Uint8Array): ClusterVersionSetRequest {
  return readClusterVersionSetRequest(new Reader(bytes, "ClusterVersionSetRequest"), CLUSTER_VERSION_SET_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readClusterVersionSetRequest(reader: Reader, base: ClusterVersionSetRequest): ClusterVersionSetRequest {
  let ver = base.ver;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        ver = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { ver };
}

export function encodeClusterVersionSetRequest(message: ClusterVersionSetRequest): Uint8Array {
  const writer = emptyWriter();
  writeClusterVersionSetRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeClusterVersionSetRequest(writer: Writer, message: ClusterVersionSetRequest): void {
  if (message.ver !== "") writer.string(1, message.ver);
}

export interface ClusterMemberAttrSetRequest {
  readonly memberId: bigint;
  readonly memberAttributes: Attributes | undefined;
}

export const CLUSTER_MEMBER_ATTR_SET_REQUEST: ClusterMemberAttrSetRequest = {
  memberId: 0n,
  memberAttributes: undefined,
};

export function newClusterMemberAttrSetRequest(fields: Partial<ClusterMemberAttrSetRequest> = {}): ClusterMemberAttrSetRequest {
  return {
    memberId: fields.memberId ?? 0n,
    memberAttributes: fields.memberAttributes,
  };
}

/** @throws RefusedError malformed_message */
export function decodeClusterMemberAttrSetRequest(bytes: Uint8Array): ClusterMemberAttrSetRequest {
  return readClusterMemberAttrSetRequest(new Reader(bytes, "ClusterMemberAttrSetRequest"), CLUSTER_MEMBER_ATTR_SET_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readClusterMemberAttrSetRequest(reader: Reader, base: ClusterMemberAttrSetRequest): ClusterMemberAttrSetRequest {
  let memberId = base.memberId;
  let memberAttributes = base.memberAttributes;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        memberId = reader.uint64();
        break;
      case 2:
        memberAttributes = readAttributes(reader.message("Attributes"), memberAttributes ?? ATTRIBUTES);
        break;
      default:
        reader.skip();
    }
  }
  return { memberId, memberAttributes };
}

export function encodeClusterMemberAttrSetRequest(message: ClusterMemberAttrSetRequest): Uint8Array {
  const writer = emptyWriter();
  writeClusterMemberAttrSetRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeClusterMemberAttrSetRequest(writer: Writer, message: ClusterMemberAttrSetRequest): void {
  if (message.memberId !== 0n) writer.uint64(1, message.memberId);
  if (message.memberAttributes !== undefined) {
    const body = writer.begin(2);
    writeAttributes(writer, message.memberAttributes);
    writer.end(body);
  }
}

export interface DowngradeInfoSetRequest {
  readonly enabled: boolean;
  readonly ver: string;
}

export const DOWNGRADE_INFO_SET_REQUEST: DowngradeInfoSetRequest = {
  enabled: false,
  ver: "",
};

export function newDowngradeInfoSetRequest(fields: Partial<DowngradeInfoSetRequest> = {}): DowngradeInfoSetRequest {
  return {
    enabled: fields.enabled ?? false,
    ver: fields.ver ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeDowngradeInfoSetRequest(bytes: Uint8Array): DowngradeInfoSetRequest {
  return readDowngradeInfoSetRequest(new Reader(bytes, "DowngradeInfoSetRequest"), DOWNGRADE_INFO_SET_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readDowngradeInfoSetRequest(reader: Reader, base: DowngradeInfoSetRequest): DowngradeInfoSetRequest {
  let enabled = base.enabled;
  let ver = base.ver;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        enabled = reader.bool();
        break;
      case 2:
        ver = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { enabled, ver };
}

export function encodeDowngradeInfoSetRequest(message: DowngradeInfoSetRequest): Uint8Array {
  const writer = emptyWriter();
  writeDowngradeInfoSetRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeDowngradeInfoSetRequest(writer: Writer, message: DowngradeInfoSetRequest): void {
  if (message.enabled) writer.bool(1, message.enabled);
  if (message.ver !== "") writer.string(2, message.ver);
}
