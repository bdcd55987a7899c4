/** Messages of `election.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import type { RpcMethod } from "../rpc-method.ts";
import { Slab } from "../slab.ts";
import { decoded, EMPTY_BYTES, type Encoded, emptyWriter, Reader, type Writer } from "../wire.ts";
import {
  KEY_VALUE,
  type KeyValue,
  readKeyValue,
  writeKeyValue,
} from "./kv.ts";
import {
  readResponseHeader,
  RESPONSE_HEADER,
  type ResponseHeader,
  writeResponseHeader,
} from "./rpc.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface CampaignRequest {
  readonly name: Uint8Array;
  readonly lease: bigint;
  readonly value: Uint8Array;
}

export const CAMPAIGN_REQUEST: CampaignRequest = {
  name: EMPTY_BYTES,
  lease: 0n,
  value: EMPTY_BYTES,
};

export function newCampaignRequest(fields: Partial<CampaignRequest> = {}): CampaignRequest {
  return {
    name: fields.name ?? EMPTY_BYTES,
    lease: fields.lease ?? 0n,
    value: fields.value ?? EMPTY_BYTES,
  };
}

/** @throws RefusedError malformed_message */
export function decodeCampaignRequest(bytes: Uint8Array): CampaignRequest {
  return readCampaignRequest(new Reader(bytes, "CampaignRequest"), CAMPAIGN_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readCampaignRequest(reader: Reader, base: CampaignRequest): CampaignRequest {
  let name = base.name;
  let lease = base.lease;
  let value = base.value;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.bytes();
        break;
      case 2:
        lease = reader.int64();
        break;
      case 3:
        value = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { name, lease, value };
}

export function encodeCampaignRequest(message: CampaignRequest): Uint8Array {
  const writer = emptyWriter();
  writeCampaignRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeCampaignRequest(writer: Writer, message: CampaignRequest): void {
  if (message.name.length !== 0) writer.bytes(1, message.name);
  if (message.lease !== 0n) writer.uint64(2, message.lease);
  if (message.value.length !== 0) writer.bytes(3, message.value);
}

export interface CampaignResponse {
  readonly header: ResponseHeader | undefined;
  readonly leader: LeaderKey | undefined;
}

export const CAMPAIGN_RESPONSE: CampaignResponse = {
  header: undefined,
  leader: undefined,
};

export function newCampaignResponse(fields: Partial<CampaignResponse> = {}): CampaignResponse {
  return {
    header: fields.header,
    leader: fields.leader,
  };
}

/** @throws RefusedError malformed_message */
export function decodeCampaignResponse(bytes: Uint8Array): CampaignResponse {
  return readCampaignResponse(new Reader(bytes, "CampaignResponse"), CAMPAIGN_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readCampaignResponse(reader: Reader, base: CampaignResponse): CampaignResponse {
  let header = base.header;
  let leader = base.leader;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        leader = readLeaderKey(reader.message("LeaderKey"), leader ?? LEADER_KEY);
        break;
      default:
        reader.skip();
    }
  }
  return { header, leader };
}

export function encodeCampaignResponse(message: CampaignResponse): Uint8Array {
  const writer = emptyWriter();
  writeCampaignResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeCampaignResponse(writer: Writer, message: CampaignResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.leader !== undefined) {
    const body = writer.begin(2);
    writeLeaderKey(writer, message.leader);
    writer.end(body);
  }
}

export interface LeaderKey {
  readonly name: Uint8Array;
  readonly key: Uint8Array;
  readonly rev: number;
  readonly lease: bigint;
}

export const LEADER_KEY: LeaderKey = {
  name: EMPTY_BYTES,
  key: EMPTY_BYTES,
  rev: 0,
  lease: 0n,
};

export function newLeaderKey(fields: Partial<LeaderKey> = {}): LeaderKey {
  return {
    name: fields.name ?? EMPTY_BYTES,
    key: fields.key ?? EMPTY_BYTES,
    rev: fields.rev ?? 0,
    lease: fields.lease ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaderKey(bytes: Uint8Array): LeaderKey {
  return readLeaderKey(new Reader(bytes, "LeaderKey"), LEADER_KEY);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaderKey(reader: Reader, base: LeaderKey): LeaderKey {
  let name = base.name;
  let key = base.key;
  let rev = base.rev;
  let lease = base.lease;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.bytes();
        break;
      case 2:
        key = reader.bytes();
        break;
      case 3:
        rev = reader.safeInt();
        break;
      case 4:
        lease = reader.int64();
        break;
      default:
        reader.skip();
    }
  }
  return { name, key, rev, lease };
}

export function encodeLeaderKey(message: LeaderKey): Uint8Array {
  const writer = emptyWriter();
  writeLeaderKey(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaderKey(writer: Writer, message: LeaderKey): void {
  if (message.name.length !== 0) writer.bytes(1, message.name);
  if (message.key.length !== 0) writer.bytes(2, message.key);
  if (message.rev !== 0) writer.int(3, message.rev);
  if (message.lease !== 0n) writer.uint64(4, message.lease);
}

export interface LeaderRequest {
  readonly name: Uint8Array;
}

export const LEADER_REQUEST: LeaderRequest = {
  name: EMPTY_BYTES,
};

export function newLeaderRequest(fields: Partial<LeaderRequest> = {}): LeaderRequest {
  return {
    name: fields.name ?? EMPTY_BYTES,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaderRequest(bytes: Uint8Array): LeaderRequest {
  return readLeaderRequest(new Reader(bytes, "LeaderRequest"), LEADER_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaderRequest(reader: Reader, base: LeaderRequest): LeaderRequest {
  let name = base.name;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { name };
}

export function encodeLeaderRequest(message: LeaderRequest): Uint8Array {
  const writer = emptyWriter();
  writeLeaderRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaderRequest(writer: Writer, message: LeaderRequest): void {
  if (message.name.length !== 0) writer.bytes(1, message.name);
}

export interface LeaderResponse {
  readonly header: ResponseHeader | undefined;
  readonly kv: KeyValue | Encoded | undefined;
}

export const LEADER_RESPONSE: LeaderResponse = {
  header: undefined,
  kv: undefined,
};

export function newLeaderResponse(fields: Partial<LeaderResponse> = {}): LeaderResponse {
  return {
    header: fields.header,
    kv: fields.kv,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaderResponse(bytes: Uint8Array): LeaderResponse {
  return readLeaderResponse(new Reader(bytes, "LeaderResponse"), LEADER_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaderResponse(reader: Reader, base: LeaderResponse): LeaderResponse {
  let header = base.header;
  let kv = base.kv;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        kv = readKeyValue(reader.message("KeyValue"), decoded(kv) ?? KEY_VALUE);
        break;
      default:
        reader.skip();
    }
  }
  return { header, kv };
}

export function encodeLeaderResponse(message: LeaderResponse): Uint8Array {
  const writer = emptyWriter();
  writeLeaderResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaderResponse(writer: Writer, message: LeaderResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.kv !== undefined) {
    if ("encoded" in message.kv) writer.bytes(2, message.kv.encoded);
    else {
      const body = writer.begin(2);
      writeKeyValue(writer, message.kv);
      writer.end(body);
    }
  }
}

export interface ResignRequest {
  readonly leader: LeaderKey | undefined;
}

export const RESIGN_REQUEST: ResignRequest = {
  leader: undefined,
};

export function newResignRequest(fields: Partial<ResignRequest> = {}): ResignRequest {
  return {
    leader: fields.leader,
  };
}

/** @throws RefusedError malformed_message */
export function decodeResignRequest(bytes: Uint8Array): ResignRequest {
  return readResignRequest(new Reader(bytes, "ResignRequest"), RESIGN_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readResignRequest(reader: Reader, base: ResignRequest): ResignRequest {
  let leader = base.leader;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        leader = readLeaderKey(reader.message("LeaderKey"), leader ?? LEADER_KEY);
        break;
      default:
        reader.skip();
    }
  }
  return { leader };
}

export function encodeResignRequest(message: ResignRequest): Uint8Array {
  const writer = emptyWriter();
  writeResignRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeResignRequest(writer: Writer, message: ResignRequest): void {
  if (message.leader !== undefined) {
    const body = writer.begin(1);
    writeLeaderKey(writer, message.leader);
    writer.end(body);
  }
}

export interface ResignResponse {
  readonly header: ResponseHeader | undefined;
}

export const RESIGN_RESPONSE: ResignResponse = {
  header: undefined,
};

export function newResignResponse(fields: Partial<ResignResponse> = {}): ResignResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeResignResponse(bytes: Uint8Array): ResignResponse {
  return readResignResponse(new Reader(bytes, "ResignResponse"), RESIGN_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readResignResponse(reader: Reader, base: ResignResponse): ResignResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeResignResponse(message: ResignResponse): Uint8Array {
  const writer = emptyWriter();
  writeResignResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeResignResponse(writer: Writer, message: ResignResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface ProclaimRequest {
  readonly leader: LeaderKey | undefined;
  readonly value: Uint8Array;
}

export const PROCLAIM_REQUEST: ProclaimRequest = {
  leader: undefined,
  value: EMPTY_BYTES,
};

export function newProclaimRequest(fields: Partial<ProclaimRequest> = {}): ProclaimRequest {
  return {
    leader: fields.leader,
    value: fields.value ?? EMPTY_BYTES,
  };
}

/** @throws RefusedError malformed_message */
export function decodeProclaimRequest(bytes: Uint8Array): ProclaimRequest {
  return readProclaimRequest(new Reader(bytes, "ProclaimRequest"), PROCLAIM_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readProclaimRequest(reader: Reader, base: ProclaimRequest): ProclaimRequest {
  let leader = base.leader;
  let value = base.value;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        leader = readLeaderKey(reader.message("LeaderKey"), leader ?? LEADER_KEY);
        break;
      case 2:
        value = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { leader, value };
}

export function encodeProclaimRequest(message: ProclaimRequest): Uint8Array {
  const writer = emptyWriter();
  writeProclaimRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeProclaimRequest(writer: Writer, message: ProclaimRequest): void {
  if (message.leader !== undefined) {
    const body = writer.begin(1);
    writeLeaderKey(writer, message.leader);
    writer.end(body);
  }
  if (message.value.length !== 0) writer.bytes(2, message.value);
}

export interface ProclaimResponse {
  readonly header: ResponseHeader | undefined;
}

export const PROCLAIM_RESPONSE: ProclaimResponse = {
  header: undefined,
};

export function newProclaimResponse(fields: Partial<ProclaimResponse> = {}): ProclaimResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeProclaimResponse(bytes: Uint8Array): ProclaimResponse {
  return readProclaimResponse(new Reader(bytes, "ProclaimResponse"), PROCLAIM_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readProclaimResponse(reader: Reader, base: ProclaimResponse): ProclaimResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeProclaimResponse(message: ProclaimResponse): Uint8Array {
  const writer = emptyWriter();
  writeProclaimResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeProclaimResponse(writer: Writer, message: ProclaimResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export const Election: {
  readonly Campaign: RpcMethod<CampaignRequest, CampaignResponse, "unary">;
  readonly Proclaim: RpcMethod<ProclaimRequest, ProclaimResponse, "unary">;
  readonly Leader: RpcMethod<LeaderRequest, LeaderResponse, "unary">;
  readonly Observe: RpcMethod<LeaderRequest, LeaderResponse, "server_stream">;
  readonly Resign: RpcMethod<ResignRequest, ResignResponse, "unary">;
} = {
  Campaign: {
    path: "/v3electionpb.Election/Campaign",
    type: "unary",
    requestName: "v3electionpb.CampaignRequest",
    responseName: "v3electionpb.CampaignResponse",
    isRepeatable: false,
    encodeRequest: encodeCampaignRequest,
    decodeRequest: decodeCampaignRequest,
    encodeResponse: encodeCampaignResponse,
    decodeResponse: decodeCampaignResponse,
  },
  Proclaim: {
    path: "/v3electionpb.Election/Proclaim",
    type: "unary",
    requestName: "v3electionpb.ProclaimRequest",
    responseName: "v3electionpb.ProclaimResponse",
    isRepeatable: false,
    encodeRequest: encodeProclaimRequest,
    decodeRequest: decodeProclaimRequest,
    encodeResponse: encodeProclaimResponse,
    decodeResponse: decodeProclaimResponse,
  },
  Leader: {
    path: "/v3electionpb.Election/Leader",
    type: "unary",
    requestName: "v3electionpb.LeaderRequest",
    responseName: "v3electionpb.LeaderResponse",
    isRepeatable: true,
    encodeRequest: encodeLeaderRequest,
    decodeRequest: decodeLeaderRequest,
    encodeResponse: encodeLeaderResponse,
    decodeResponse: decodeLeaderResponse,
  },
  Observe: {
    path: "/v3electionpb.Election/Observe",
    type: "server_stream",
    requestName: "v3electionpb.LeaderRequest",
    responseName: "v3electionpb.LeaderResponse",
    isRepeatable: true,
    encodeRequest: encodeLeaderRequest,
    decodeRequest: decodeLeaderRequest,
    encodeResponse: encodeLeaderResponse,
    decodeResponse: decodeLeaderResponse,
  },
  Resign: {
    path: "/v3electionpb.Election/Resign",
    type: "unary",
    requestName: "v3electionpb.ResignRequest",
    responseName: "v3electionpb.ResignResponse",
    isRepeatable: false,
    encodeRequest: encodeResignRequest,
    decodeRequest: decodeResignRequest,
    encodeResponse: encodeResignResponse,
    decodeResponse: decodeResignResponse,
  },
};
