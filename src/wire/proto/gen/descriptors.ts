/** Descriptors of the services' messages, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import { type MessageDescriptor, message } from "../descriptor.ts";
import * as auth from "./auth.ts";
import * as election from "./election.ts";
import * as kv from "./kv.ts";
import * as lock from "./lock.ts";
import * as rpc from "./rpc.ts";

/** Messages keyed by full name. */
export const MESSAGES: Readonly<Record<string, MessageDescriptor>> = {
  "etcdserverpb.RangeRequest": message(
    "etcdserverpb.RangeRequest",
    rpc.decodeRangeRequest, rpc.encodeRangeRequest, rpc.newRangeRequest,
    [
      { number: 1, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 2, name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
      { number: 3, name: "limit", jsonName: "limit", property: "limit", kind: "int64", isCount: true },
      { number: 4, name: "revision", jsonName: "revision", property: "revision", kind: "int64", isCount: true },
      { number: 5, name: "sort_order", jsonName: "sortOrder", property: "sortOrder", kind: "enum", type: "etcdserverpb.RangeRequest.SortOrder" },
      { number: 6, name: "sort_target", jsonName: "sortTarget", property: "sortTarget", kind: "enum", type: "etcdserverpb.RangeRequest.SortTarget" },
      { number: 7, name: "serializable", jsonName: "serializable", property: "serializable", kind: "bool" },
      { number: 8, name: "keys_only", jsonName: "keysOnly", property: "keysOnly", kind: "bool" },
      { number: 9, name: "count_only", jsonName: "countOnly", property: "countOnly", kind: "bool" },
      { number: 10, name: "min_mod_revision", jsonName: "minModRevision", property: "minModRevision", kind: "int64", isCount: true },
      { number: 11, name: "max_mod_revision", jsonName: "maxModRevision", property: "maxModRevision", kind: "int64", isCount: true },
      { number: 12, name: "min_create_revision", jsonName: "minCreateRevision", property: "minCreateRevision", kind: "int64", isCount: true },
      { number: 13, name: "max_create_revision", jsonName: "maxCreateRevision", property: "maxCreateRevision", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.RangeResponse": message(
    "etcdserverpb.RangeResponse",
    rpc.decodeRangeResponse, rpc.encodeRangeResponse, rpc.newRangeResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "kvs", jsonName: "kvs", property: "kvs", kind: "message", type: "mvccpb.KeyValue", isRepeated: true },
      { number: 3, name: "more", jsonName: "more", property: "more", kind: "bool" },
      { number: 4, name: "count", jsonName: "count", property: "count", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.ResponseHeader": message(
    "etcdserverpb.ResponseHeader",
    rpc.decodeResponseHeader, rpc.encodeResponseHeader, rpc.newResponseHeader,
    [
      { number: 1, name: "cluster_id", jsonName: "clusterId", property: "clusterId", kind: "uint64" },
      { number: 2, name: "member_id", jsonName: "memberId", property: "memberId", kind: "uint64" },
      { number: 3, name: "revision", jsonName: "revision", property: "revision", kind: "int64", isCount: true },
      { number: 4, name: "raft_term", jsonName: "raftTerm", property: "raftTerm", kind: "uint64", isCount: true },
    ],
  ),
  "mvccpb.KeyValue": message(
    "mvccpb.KeyValue",
    kv.decodeKeyValue, kv.encodeKeyValue, kv.newKeyValue,
    [
      { number: 1, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 2, name: "create_revision", jsonName: "createRevision", property: "createRevision", kind: "int64", isCount: true },
      { number: 3, name: "mod_revision", jsonName: "modRevision", property: "modRevision", kind: "int64", isCount: true },
      { number: 4, name: "version", jsonName: "version", property: "version", kind: "int64", isCount: true },
      { number: 5, name: "value", jsonName: "value", property: "value", kind: "bytes" },
      { number: 6, name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
    ],
  ),
  "etcdserverpb.RangeStreamResponse": message(
    "etcdserverpb.RangeStreamResponse",
    rpc.decodeRangeStreamResponse, rpc.encodeRangeStreamResponse, rpc.newRangeStreamResponse,
    [
      { number: 1, name: "range_response", jsonName: "rangeResponse", property: "rangeResponse", kind: "message", type: "etcdserverpb.RangeResponse" },
    ],
  ),
  "etcdserverpb.PutRequest": message(
    "etcdserverpb.PutRequest",
    rpc.decodePutRequest, rpc.encodePutRequest, rpc.newPutRequest,
    [
      { number: 1, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 2, name: "value", jsonName: "value", property: "value", kind: "bytes" },
      { number: 3, name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
      { number: 4, name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "bool" },
      { number: 5, name: "ignore_value", jsonName: "ignoreValue", property: "ignoreValue", kind: "bool" },
      { number: 6, name: "ignore_lease", jsonName: "ignoreLease", property: "ignoreLease", kind: "bool" },
    ],
  ),
  "etcdserverpb.PutResponse": message(
    "etcdserverpb.PutResponse",
    rpc.decodePutResponse, rpc.encodePutResponse, rpc.newPutResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "message", type: "mvccpb.KeyValue" },
    ],
  ),
  "etcdserverpb.DeleteRangeRequest": message(
    "etcdserverpb.DeleteRangeRequest",
    rpc.decodeDeleteRangeRequest, rpc.encodeDeleteRangeRequest, rpc.newDeleteRangeRequest,
    [
      { number: 1, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 2, name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
      { number: 3, name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "bool" },
    ],
  ),
  "etcdserverpb.DeleteRangeResponse": message(
    "etcdserverpb.DeleteRangeResponse",
    rpc.decodeDeleteRangeResponse, rpc.encodeDeleteRangeResponse, rpc.newDeleteRangeResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "deleted", jsonName: "deleted", property: "deleted", kind: "int64", isCount: true },
      { number: 3, name: "prev_kvs", jsonName: "prevKvs", property: "prevKvs", kind: "message", type: "mvccpb.KeyValue", isRepeated: true },
    ],
  ),
  "etcdserverpb.TxnRequest": message(
    "etcdserverpb.TxnRequest",
    rpc.decodeTxnRequest, rpc.encodeTxnRequest, rpc.newTxnRequest,
    [
      { number: 1, name: "compare", jsonName: "compare", property: "compare", kind: "message", type: "etcdserverpb.Compare", isRepeated: true },
      { number: 2, name: "success", jsonName: "success", property: "success", kind: "message", type: "etcdserverpb.RequestOp", isRepeated: true },
      { number: 3, name: "failure", jsonName: "failure", property: "failure", kind: "message", type: "etcdserverpb.RequestOp", isRepeated: true },
    ],
  ),
  "etcdserverpb.Compare": message(
    "etcdserverpb.Compare",
    rpc.decodeCompare, rpc.encodeCompare, rpc.newCompare,
    [
      { number: 1, name: "result", jsonName: "result", property: "result", kind: "enum", type: "etcdserverpb.Compare.CompareResult" },
      { number: 2, name: "target", jsonName: "target", property: "target", kind: "enum", type: "etcdserverpb.Compare.CompareTarget" },
      { number: 3, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 4, name: "version", jsonName: "version", property: "version", kind: "int64", isCount: true, oneof: "etcdserverpb.Compare.target_union" },
      { number: 5, name: "create_revision", jsonName: "createRevision", property: "createRevision", kind: "int64", isCount: true, oneof: "etcdserverpb.Compare.target_union" },
      { number: 6, name: "mod_revision", jsonName: "modRevision", property: "modRevision", kind: "int64", isCount: true, oneof: "etcdserverpb.Compare.target_union" },
      { number: 7, name: "value", jsonName: "value", property: "value", kind: "bytes", oneof: "etcdserverpb.Compare.target_union" },
      { number: 8, name: "lease", jsonName: "lease", property: "lease", kind: "int64", oneof: "etcdserverpb.Compare.target_union" },
      { number: 64, name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
    ],
  ),
  "etcdserverpb.RequestOp": message(
    "etcdserverpb.RequestOp",
    rpc.decodeRequestOp, rpc.encodeRequestOp, rpc.newRequestOp,
    [
      { number: 1, name: "request_range", jsonName: "requestRange", property: "requestRange", kind: "message", type: "etcdserverpb.RangeRequest", oneof: "etcdserverpb.RequestOp.request" },
      { number: 2, name: "request_put", jsonName: "requestPut", property: "requestPut", kind: "message", type: "etcdserverpb.PutRequest", oneof: "etcdserverpb.RequestOp.request" },
      { number: 3, name: "request_delete_range", jsonName: "requestDeleteRange", property: "requestDeleteRange", kind: "message", type: "etcdserverpb.DeleteRangeRequest", oneof: "etcdserverpb.RequestOp.request" },
      { number: 4, name: "request_txn", jsonName: "requestTxn", property: "requestTxn", kind: "message", type: "etcdserverpb.TxnRequest", oneof: "etcdserverpb.RequestOp.request" },
    ],
  ),
  "etcdserverpb.TxnResponse": message(
    "etcdserverpb.TxnResponse",
    rpc.decodeTxnResponse, rpc.encodeTxnResponse, rpc.newTxnResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "succeeded", jsonName: "succeeded", property: "succeeded", kind: "bool" },
      { number: 3, name: "responses", jsonName: "responses", property: "responses", kind: "message", type: "etcdserverpb.ResponseOp", isRepeated: true },
    ],
  ),
  "etcdserverpb.ResponseOp": message(
    "etcdserverpb.ResponseOp",
    rpc.decodeResponseOp, rpc.encodeResponseOp, rpc.newResponseOp,
    [
      { number: 1, name: "response_range", jsonName: "responseRange", property: "responseRange", kind: "message", type: "etcdserverpb.RangeResponse", oneof: "etcdserverpb.ResponseOp.response" },
      { number: 2, name: "response_put", jsonName: "responsePut", property: "responsePut", kind: "message", type: "etcdserverpb.PutResponse", oneof: "etcdserverpb.ResponseOp.response" },
      { number: 3, name: "response_delete_range", jsonName: "responseDeleteRange", property: "responseDeleteRange", kind: "message", type: "etcdserverpb.DeleteRangeResponse", oneof: "etcdserverpb.ResponseOp.response" },
      { number: 4, name: "response_txn", jsonName: "responseTxn", property: "responseTxn", kind: "message", type: "etcdserverpb.TxnResponse", oneof: "etcdserverpb.ResponseOp.response" },
    ],
  ),
  "etcdserverpb.CompactionRequest": message(
    "etcdserverpb.CompactionRequest",
    rpc.decodeCompactionRequest, rpc.encodeCompactionRequest, rpc.newCompactionRequest,
    [
      { number: 1, name: "revision", jsonName: "revision", property: "revision", kind: "int64", isCount: true },
      { number: 2, name: "physical", jsonName: "physical", property: "physical", kind: "bool" },
    ],
  ),
  "etcdserverpb.CompactionResponse": message(
    "etcdserverpb.CompactionResponse",
    rpc.decodeCompactionResponse, rpc.encodeCompactionResponse, rpc.newCompactionResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.WatchRequest": message(
    "etcdserverpb.WatchRequest",
    rpc.decodeWatchRequest, rpc.encodeWatchRequest, rpc.newWatchRequest,
    [
      { number: 1, name: "create_request", jsonName: "createRequest", property: "createRequest", kind: "message", type: "etcdserverpb.WatchCreateRequest", oneof: "etcdserverpb.WatchRequest.request_union" },
      { number: 2, name: "cancel_request", jsonName: "cancelRequest", property: "cancelRequest", kind: "message", type: "etcdserverpb.WatchCancelRequest", oneof: "etcdserverpb.WatchRequest.request_union" },
      { number: 3, name: "progress_request", jsonName: "progressRequest", property: "progressRequest", kind: "message", type: "etcdserverpb.WatchProgressRequest", oneof: "etcdserverpb.WatchRequest.request_union" },
    ],
  ),
  "etcdserverpb.WatchCreateRequest": message(
    "etcdserverpb.WatchCreateRequest",
    rpc.decodeWatchCreateRequest, rpc.encodeWatchCreateRequest, rpc.newWatchCreateRequest,
    [
      { number: 1, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 2, name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
      { number: 3, name: "start_revision", jsonName: "startRevision", property: "startRevision", kind: "int64", isCount: true },
      { number: 4, name: "progress_notify", jsonName: "progressNotify", property: "progressNotify", kind: "bool" },
      { number: 5, name: "filters", jsonName: "filters", property: "filters", kind: "enum", type: "etcdserverpb.WatchCreateRequest.FilterType", isRepeated: true },
      { number: 6, name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "bool" },
      { number: 7, name: "watch_id", jsonName: "watchId", property: "watchId", kind: "int64", isCount: true },
      { number: 8, name: "fragment", jsonName: "fragment", property: "fragment", kind: "bool" },
    ],
  ),
  "etcdserverpb.WatchCancelRequest": message(
    "etcdserverpb.WatchCancelRequest",
    rpc.decodeWatchCancelRequest, rpc.encodeWatchCancelRequest, rpc.newWatchCancelRequest,
    [
      { number: 1, name: "watch_id", jsonName: "watchId", property: "watchId", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.WatchProgressRequest": message(
    "etcdserverpb.WatchProgressRequest",
    rpc.decodeWatchProgressRequest, rpc.encodeWatchProgressRequest, rpc.newWatchProgressRequest,
    [],
  ),
  "etcdserverpb.WatchResponse": message(
    "etcdserverpb.WatchResponse",
    rpc.decodeWatchResponse, rpc.encodeWatchResponse, rpc.newWatchResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "watch_id", jsonName: "watchId", property: "watchId", kind: "int64", isCount: true },
      { number: 3, name: "created", jsonName: "created", property: "created", kind: "bool" },
      { number: 4, name: "canceled", jsonName: "canceled", property: "canceled", kind: "bool" },
      { number: 5, name: "compact_revision", jsonName: "compactRevision", property: "compactRevision", kind: "int64", isCount: true },
      { number: 6, name: "cancel_reason", jsonName: "cancelReason", property: "cancelReason", kind: "string" },
      { number: 7, name: "fragment", jsonName: "fragment", property: "fragment", kind: "bool" },
      { number: 11, name: "events", jsonName: "events", property: "events", kind: "message", type: "mvccpb.Event", isRepeated: true },
    ],
  ),
  "mvccpb.Event": message(
    "mvccpb.Event",
    kv.decodeEvent, kv.encodeEvent, kv.newEvent,
    [
      { number: 1, name: "type", jsonName: "type", property: "type", kind: "enum", type: "mvccpb.Event.EventType" },
      { number: 2, name: "kv", jsonName: "kv", property: "kv", kind: "message", type: "mvccpb.KeyValue" },
      { number: 3, name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "message", type: "mvccpb.KeyValue" },
    ],
  ),
  "etcdserverpb.LeaseGrantRequest": message(
    "etcdserverpb.LeaseGrantRequest",
    rpc.decodeLeaseGrantRequest, rpc.encodeLeaseGrantRequest, rpc.newLeaseGrantRequest,
    [
      { number: 1, name: "TTL", jsonName: "TTL", property: "ttl", kind: "int64", isCount: true },
      { number: 2, name: "ID", jsonName: "ID", property: "id", kind: "int64" },
    ],
  ),
  "etcdserverpb.LeaseGrantResponse": message(
    "etcdserverpb.LeaseGrantResponse",
    rpc.decodeLeaseGrantResponse, rpc.encodeLeaseGrantResponse, rpc.newLeaseGrantResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "ID", jsonName: "ID", property: "id", kind: "int64" },
      { number: 3, name: "TTL", jsonName: "TTL", property: "ttl", kind: "int64", isCount: true },
      { number: 4, name: "error", jsonName: "error", property: "error", kind: "string" },
    ],
  ),
  "etcdserverpb.LeaseRevokeRequest": message(
    "etcdserverpb.LeaseRevokeRequest",
    rpc.decodeLeaseRevokeRequest, rpc.encodeLeaseRevokeRequest, rpc.newLeaseRevokeRequest,
    [
      { number: 1, name: "ID", jsonName: "ID", property: "id", kind: "int64" },
    ],
  ),
  "etcdserverpb.LeaseRevokeResponse": message(
    "etcdserverpb.LeaseRevokeResponse",
    rpc.decodeLeaseRevokeResponse, rpc.encodeLeaseRevokeResponse, rpc.newLeaseRevokeResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.LeaseKeepAliveRequest": message(
    "etcdserverpb.LeaseKeepAliveRequest",
    rpc.decodeLeaseKeepAliveRequest, rpc.encodeLeaseKeepAliveRequest, rpc.newLeaseKeepAliveRequest,
    [
      { number: 1, name: "ID", jsonName: "ID", property: "id", kind: "int64" },
    ],
  ),
  "etcdserverpb.LeaseKeepAliveResponse": message(
    "etcdserverpb.LeaseKeepAliveResponse",
    rpc.decodeLeaseKeepAliveResponse, rpc.encodeLeaseKeepAliveResponse, rpc.newLeaseKeepAliveResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "ID", jsonName: "ID", property: "id", kind: "int64" },
      { number: 3, name: "TTL", jsonName: "TTL", property: "ttl", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.LeaseTimeToLiveRequest": message(
    "etcdserverpb.LeaseTimeToLiveRequest",
    rpc.decodeLeaseTimeToLiveRequest, rpc.encodeLeaseTimeToLiveRequest, rpc.newLeaseTimeToLiveRequest,
    [
      { number: 1, name: "ID", jsonName: "ID", property: "id", kind: "int64" },
      { number: 2, name: "keys", jsonName: "keys", property: "keys", kind: "bool" },
    ],
  ),
  "etcdserverpb.LeaseTimeToLiveResponse": message(
    "etcdserverpb.LeaseTimeToLiveResponse",
    rpc.decodeLeaseTimeToLiveResponse, rpc.encodeLeaseTimeToLiveResponse, rpc.newLeaseTimeToLiveResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "ID", jsonName: "ID", property: "id", kind: "int64" },
      { number: 3, name: "TTL", jsonName: "TTL", property: "ttl", kind: "int64", isCount: true },
      { number: 4, name: "grantedTTL", jsonName: "grantedTTL", property: "grantedTtl", kind: "int64", isCount: true },
      { number: 5, name: "keys", jsonName: "keys", property: "keys", kind: "bytes", isRepeated: true },
    ],
  ),
  "etcdserverpb.LeaseLeasesRequest": message(
    "etcdserverpb.LeaseLeasesRequest",
    rpc.decodeLeaseLeasesRequest, rpc.encodeLeaseLeasesRequest, rpc.newLeaseLeasesRequest,
    [],
  ),
  "etcdserverpb.LeaseLeasesResponse": message(
    "etcdserverpb.LeaseLeasesResponse",
    rpc.decodeLeaseLeasesResponse, rpc.encodeLeaseLeasesResponse, rpc.newLeaseLeasesResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "leases", jsonName: "leases", property: "leases", kind: "message", type: "etcdserverpb.LeaseStatus", isRepeated: true },
    ],
  ),
  "etcdserverpb.LeaseStatus": message(
    "etcdserverpb.LeaseStatus",
    rpc.decodeLeaseStatus, rpc.encodeLeaseStatus, rpc.newLeaseStatus,
    [
      { number: 1, name: "ID", jsonName: "ID", property: "id", kind: "int64" },
    ],
  ),
  "etcdserverpb.MemberAddRequest": message(
    "etcdserverpb.MemberAddRequest",
    rpc.decodeMemberAddRequest, rpc.encodeMemberAddRequest, rpc.newMemberAddRequest,
    [
      { number: 1, name: "peerURLs", jsonName: "peerURLs", property: "peerUrls", kind: "string", isRepeated: true },
      { number: 2, name: "isLearner", jsonName: "isLearner", property: "isLearner", kind: "bool" },
    ],
  ),
  "etcdserverpb.MemberAddResponse": message(
    "etcdserverpb.MemberAddResponse",
    rpc.decodeMemberAddResponse, rpc.encodeMemberAddResponse, rpc.newMemberAddResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "member", jsonName: "member", property: "member", kind: "message", type: "etcdserverpb.Member" },
      { number: 3, name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.Member": message(
    "etcdserverpb.Member",
    rpc.decodeMember, rpc.encodeMember, rpc.newMember,
    [
      { number: 1, name: "ID", jsonName: "ID", property: "id", kind: "uint64" },
      { number: 2, name: "name", jsonName: "name", property: "name", kind: "string" },
      { number: 3, name: "peerURLs", jsonName: "peerURLs", property: "peerUrls", kind: "string", isRepeated: true },
      { number: 4, name: "clientURLs", jsonName: "clientURLs", property: "clientUrls", kind: "string", isRepeated: true },
      { number: 5, name: "isLearner", jsonName: "isLearner", property: "isLearner", kind: "bool" },
    ],
  ),
  "etcdserverpb.MemberRemoveRequest": message(
    "etcdserverpb.MemberRemoveRequest",
    rpc.decodeMemberRemoveRequest, rpc.encodeMemberRemoveRequest, rpc.newMemberRemoveRequest,
    [
      { number: 1, name: "ID", jsonName: "ID", property: "id", kind: "uint64" },
    ],
  ),
  "etcdserverpb.MemberRemoveResponse": message(
    "etcdserverpb.MemberRemoveResponse",
    rpc.decodeMemberRemoveResponse, rpc.encodeMemberRemoveResponse, rpc.newMemberRemoveResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.MemberUpdateRequest": message(
    "etcdserverpb.MemberUpdateRequest",
    rpc.decodeMemberUpdateRequest, rpc.encodeMemberUpdateRequest, rpc.newMemberUpdateRequest,
    [
      { number: 1, name: "ID", jsonName: "ID", property: "id", kind: "uint64" },
      { number: 2, name: "peerURLs", jsonName: "peerURLs", property: "peerUrls", kind: "string", isRepeated: true },
    ],
  ),
  "etcdserverpb.MemberUpdateResponse": message(
    "etcdserverpb.MemberUpdateResponse",
    rpc.decodeMemberUpdateResponse, rpc.encodeMemberUpdateResponse, rpc.newMemberUpdateResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.MemberListRequest": message(
    "etcdserverpb.MemberListRequest",
    rpc.decodeMemberListRequest, rpc.encodeMemberListRequest, rpc.newMemberListRequest,
    [
      { number: 1, name: "linearizable", jsonName: "linearizable", property: "linearizable", kind: "bool" },
    ],
  ),
  "etcdserverpb.MemberListResponse": message(
    "etcdserverpb.MemberListResponse",
    rpc.decodeMemberListResponse, rpc.encodeMemberListResponse, rpc.newMemberListResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.MemberPromoteRequest": message(
    "etcdserverpb.MemberPromoteRequest",
    rpc.decodeMemberPromoteRequest, rpc.encodeMemberPromoteRequest, rpc.newMemberPromoteRequest,
    [
      { number: 1, name: "ID", jsonName: "ID", property: "id", kind: "uint64" },
    ],
  ),
  "etcdserverpb.MemberPromoteResponse": message(
    "etcdserverpb.MemberPromoteResponse",
    rpc.decodeMemberPromoteResponse, rpc.encodeMemberPromoteResponse, rpc.newMemberPromoteResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.AlarmRequest": message(
    "etcdserverpb.AlarmRequest",
    rpc.decodeAlarmRequest, rpc.encodeAlarmRequest, rpc.newAlarmRequest,
    [
      { number: 1, name: "action", jsonName: "action", property: "action", kind: "enum", type: "etcdserverpb.AlarmRequest.AlarmAction" },
      { number: 2, name: "memberID", jsonName: "memberID", property: "memberId", kind: "uint64" },
      { number: 3, name: "alarm", jsonName: "alarm", property: "alarm", kind: "enum", type: "etcdserverpb.AlarmType" },
    ],
  ),
  "etcdserverpb.AlarmResponse": message(
    "etcdserverpb.AlarmResponse",
    rpc.decodeAlarmResponse, rpc.encodeAlarmResponse, rpc.newAlarmResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "alarms", jsonName: "alarms", property: "alarms", kind: "message", type: "etcdserverpb.AlarmMember", isRepeated: true },
    ],
  ),
  "etcdserverpb.AlarmMember": message(
    "etcdserverpb.AlarmMember",
    rpc.decodeAlarmMember, rpc.encodeAlarmMember, rpc.newAlarmMember,
    [
      { number: 1, name: "memberID", jsonName: "memberID", property: "memberId", kind: "uint64" },
      { number: 2, name: "alarm", jsonName: "alarm", property: "alarm", kind: "enum", type: "etcdserverpb.AlarmType" },
    ],
  ),
  "etcdserverpb.StatusRequest": message(
    "etcdserverpb.StatusRequest",
    rpc.decodeStatusRequest, rpc.encodeStatusRequest, rpc.newStatusRequest,
    [],
  ),
  "etcdserverpb.StatusResponse": message(
    "etcdserverpb.StatusResponse",
    rpc.decodeStatusResponse, rpc.encodeStatusResponse, rpc.newStatusResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "version", jsonName: "version", property: "version", kind: "string" },
      { number: 3, name: "dbSize", jsonName: "dbSize", property: "dbSize", kind: "int64", isCount: true },
      { number: 4, name: "leader", jsonName: "leader", property: "leader", kind: "uint64" },
      { number: 5, name: "raftIndex", jsonName: "raftIndex", property: "raftIndex", kind: "uint64", isCount: true },
      { number: 6, name: "raftTerm", jsonName: "raftTerm", property: "raftTerm", kind: "uint64", isCount: true },
      { number: 7, name: "raftAppliedIndex", jsonName: "raftAppliedIndex", property: "raftAppliedIndex", kind: "uint64", isCount: true },
      { number: 8, name: "errors", jsonName: "errors", property: "errors", kind: "string", isRepeated: true },
      { number: 9, name: "dbSizeInUse", jsonName: "dbSizeInUse", property: "dbSizeInUse", kind: "int64", isCount: true },
      { number: 10, name: "isLearner", jsonName: "isLearner", property: "isLearner", kind: "bool" },
      { number: 11, name: "storageVersion", jsonName: "storageVersion", property: "storageVersion", kind: "string" },
      { number: 12, name: "dbSizeQuota", jsonName: "dbSizeQuota", property: "dbSizeQuota", kind: "int64", isCount: true },
      { number: 13, name: "downgradeInfo", jsonName: "downgradeInfo", property: "downgradeInfo", kind: "message", type: "etcdserverpb.DowngradeInfo" },
    ],
  ),
  "etcdserverpb.DowngradeInfo": message(
    "etcdserverpb.DowngradeInfo",
    rpc.decodeDowngradeInfo, rpc.encodeDowngradeInfo, rpc.newDowngradeInfo,
    [
      { number: 1, name: "enabled", jsonName: "enabled", property: "enabled", kind: "bool" },
      { number: 2, name: "targetVersion", jsonName: "targetVersion", property: "targetVersion", kind: "string" },
    ],
  ),
  "etcdserverpb.DefragmentRequest": message(
    "etcdserverpb.DefragmentRequest",
    rpc.decodeDefragmentRequest, rpc.encodeDefragmentRequest, rpc.newDefragmentRequest,
    [],
  ),
  "etcdserverpb.DefragmentResponse": message(
    "etcdserverpb.DefragmentResponse",
    rpc.decodeDefragmentResponse, rpc.encodeDefragmentResponse, rpc.newDefragmentResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.HashRequest": message(
    "etcdserverpb.HashRequest",
    rpc.decodeHashRequest, rpc.encodeHashRequest, rpc.newHashRequest,
    [],
  ),
  "etcdserverpb.HashResponse": message(
    "etcdserverpb.HashResponse",
    rpc.decodeHashResponse, rpc.encodeHashResponse, rpc.newHashResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "hash", jsonName: "hash", property: "hash", kind: "uint32" },
    ],
  ),
  "etcdserverpb.HashKVRequest": message(
    "etcdserverpb.HashKVRequest",
    rpc.decodeHashKVRequest, rpc.encodeHashKVRequest, rpc.newHashKVRequest,
    [
      { number: 1, name: "revision", jsonName: "revision", property: "revision", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.HashKVResponse": message(
    "etcdserverpb.HashKVResponse",
    rpc.decodeHashKVResponse, rpc.encodeHashKVResponse, rpc.newHashKVResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "hash", jsonName: "hash", property: "hash", kind: "uint32" },
      { number: 3, name: "compact_revision", jsonName: "compactRevision", property: "compactRevision", kind: "int64", isCount: true },
      { number: 4, name: "hash_revision", jsonName: "hashRevision", property: "hashRevision", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.SnapshotRequest": message(
    "etcdserverpb.SnapshotRequest",
    rpc.decodeSnapshotRequest, rpc.encodeSnapshotRequest, rpc.newSnapshotRequest,
    [],
  ),
  "etcdserverpb.SnapshotResponse": message(
    "etcdserverpb.SnapshotResponse",
    rpc.decodeSnapshotResponse, rpc.encodeSnapshotResponse, rpc.newSnapshotResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "remaining_bytes", jsonName: "remainingBytes", property: "remainingBytes", kind: "uint64", isCount: true },
      { number: 3, name: "blob", jsonName: "blob", property: "blob", kind: "bytes" },
      { number: 4, name: "version", jsonName: "version", property: "version", kind: "string" },
    ],
  ),
  "etcdserverpb.MoveLeaderRequest": message(
    "etcdserverpb.MoveLeaderRequest",
    rpc.decodeMoveLeaderRequest, rpc.encodeMoveLeaderRequest, rpc.newMoveLeaderRequest,
    [
      { number: 1, name: "targetID", jsonName: "targetID", property: "targetId", kind: "uint64" },
    ],
  ),
  "etcdserverpb.MoveLeaderResponse": message(
    "etcdserverpb.MoveLeaderResponse",
    rpc.decodeMoveLeaderResponse, rpc.encodeMoveLeaderResponse, rpc.newMoveLeaderResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.DowngradeRequest": message(
    "etcdserverpb.DowngradeRequest",
    rpc.decodeDowngradeRequest, rpc.encodeDowngradeRequest, rpc.newDowngradeRequest,
    [
      { number: 1, name: "action", jsonName: "action", property: "action", kind: "enum", type: "etcdserverpb.DowngradeRequest.DowngradeAction" },
      { number: 2, name: "version", jsonName: "version", property: "version", kind: "string" },
    ],
  ),
  "etcdserverpb.DowngradeResponse": message(
    "etcdserverpb.DowngradeResponse",
    rpc.decodeDowngradeResponse, rpc.encodeDowngradeResponse, rpc.newDowngradeResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "version", jsonName: "version", property: "version", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthEnableRequest": message(
    "etcdserverpb.AuthEnableRequest",
    rpc.decodeAuthEnableRequest, rpc.encodeAuthEnableRequest, rpc.newAuthEnableRequest,
    [],
  ),
  "etcdserverpb.AuthEnableResponse": message(
    "etcdserverpb.AuthEnableResponse",
    rpc.decodeAuthEnableResponse, rpc.encodeAuthEnableResponse, rpc.newAuthEnableResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthDisableRequest": message(
    "etcdserverpb.AuthDisableRequest",
    rpc.decodeAuthDisableRequest, rpc.encodeAuthDisableRequest, rpc.newAuthDisableRequest,
    [],
  ),
  "etcdserverpb.AuthDisableResponse": message(
    "etcdserverpb.AuthDisableResponse",
    rpc.decodeAuthDisableResponse, rpc.encodeAuthDisableResponse, rpc.newAuthDisableResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthStatusRequest": message(
    "etcdserverpb.AuthStatusRequest",
    rpc.decodeAuthStatusRequest, rpc.encodeAuthStatusRequest, rpc.newAuthStatusRequest,
    [],
  ),
  "etcdserverpb.AuthStatusResponse": message(
    "etcdserverpb.AuthStatusResponse",
    rpc.decodeAuthStatusResponse, rpc.encodeAuthStatusResponse, rpc.newAuthStatusResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "enabled", jsonName: "enabled", property: "enabled", kind: "bool" },
      { number: 3, name: "authRevision", jsonName: "authRevision", property: "authRevision", kind: "uint64", isCount: true },
    ],
  ),
  "etcdserverpb.AuthenticateRequest": message(
    "etcdserverpb.AuthenticateRequest",
    rpc.decodeAuthenticateRequest, rpc.encodeAuthenticateRequest, rpc.newAuthenticateRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "string" },
      { number: 2, name: "password", jsonName: "password", property: "password", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthenticateResponse": message(
    "etcdserverpb.AuthenticateResponse",
    rpc.decodeAuthenticateResponse, rpc.encodeAuthenticateResponse, rpc.newAuthenticateResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "token", jsonName: "token", property: "token", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserAddRequest": message(
    "etcdserverpb.AuthUserAddRequest",
    rpc.decodeAuthUserAddRequest, rpc.encodeAuthUserAddRequest, rpc.newAuthUserAddRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "string" },
      { number: 2, name: "password", jsonName: "password", property: "password", kind: "string" },
      { number: 3, name: "options", jsonName: "options", property: "options", kind: "message", type: "authpb.UserAddOptions" },
      { number: 4, name: "hashedPassword", jsonName: "hashedPassword", property: "hashedPassword", kind: "string" },
    ],
  ),
  "authpb.UserAddOptions": message(
    "authpb.UserAddOptions",
    auth.decodeUserAddOptions, auth.encodeUserAddOptions, auth.newUserAddOptions,
    [
      { number: 1, name: "no_password", jsonName: "noPassword", property: "noPassword", kind: "bool" },
    ],
  ),
  "etcdserverpb.AuthUserAddResponse": message(
    "etcdserverpb.AuthUserAddResponse",
    rpc.decodeAuthUserAddResponse, rpc.encodeAuthUserAddResponse, rpc.newAuthUserAddResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthUserGetRequest": message(
    "etcdserverpb.AuthUserGetRequest",
    rpc.decodeAuthUserGetRequest, rpc.encodeAuthUserGetRequest, rpc.newAuthUserGetRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserGetResponse": message(
    "etcdserverpb.AuthUserGetResponse",
    rpc.decodeAuthUserGetResponse, rpc.encodeAuthUserGetResponse, rpc.newAuthUserGetResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "roles", jsonName: "roles", property: "roles", kind: "string", isRepeated: true },
    ],
  ),
  "etcdserverpb.AuthUserListRequest": message(
    "etcdserverpb.AuthUserListRequest",
    rpc.decodeAuthUserListRequest, rpc.encodeAuthUserListRequest, rpc.newAuthUserListRequest,
    [],
  ),
  "etcdserverpb.AuthUserListResponse": message(
    "etcdserverpb.AuthUserListResponse",
    rpc.decodeAuthUserListResponse, rpc.encodeAuthUserListResponse, rpc.newAuthUserListResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "users", jsonName: "users", property: "users", kind: "string", isRepeated: true },
    ],
  ),
  "etcdserverpb.AuthUserDeleteRequest": message(
    "etcdserverpb.AuthUserDeleteRequest",
    rpc.decodeAuthUserDeleteRequest, rpc.encodeAuthUserDeleteRequest, rpc.newAuthUserDeleteRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserDeleteResponse": message(
    "etcdserverpb.AuthUserDeleteResponse",
    rpc.decodeAuthUserDeleteResponse, rpc.encodeAuthUserDeleteResponse, rpc.newAuthUserDeleteResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthUserChangePasswordRequest": message(
    "etcdserverpb.AuthUserChangePasswordRequest",
    rpc.decodeAuthUserChangePasswordRequest, rpc.encodeAuthUserChangePasswordRequest, rpc.newAuthUserChangePasswordRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "string" },
      { number: 2, name: "password", jsonName: "password", property: "password", kind: "string" },
      { number: 3, name: "hashedPassword", jsonName: "hashedPassword", property: "hashedPassword", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserChangePasswordResponse": message(
    "etcdserverpb.AuthUserChangePasswordResponse",
    rpc.decodeAuthUserChangePasswordResponse, rpc.encodeAuthUserChangePasswordResponse, rpc.newAuthUserChangePasswordResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthUserGrantRoleRequest": message(
    "etcdserverpb.AuthUserGrantRoleRequest",
    rpc.decodeAuthUserGrantRoleRequest, rpc.encodeAuthUserGrantRoleRequest, rpc.newAuthUserGrantRoleRequest,
    [
      { number: 1, name: "user", jsonName: "user", property: "user", kind: "string" },
      { number: 2, name: "role", jsonName: "role", property: "role", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserGrantRoleResponse": message(
    "etcdserverpb.AuthUserGrantRoleResponse",
    rpc.decodeAuthUserGrantRoleResponse, rpc.encodeAuthUserGrantRoleResponse, rpc.newAuthUserGrantRoleResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthUserRevokeRoleRequest": message(
    "etcdserverpb.AuthUserRevokeRoleRequest",
    rpc.decodeAuthUserRevokeRoleRequest, rpc.encodeAuthUserRevokeRoleRequest, rpc.newAuthUserRevokeRoleRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "string" },
      { number: 2, name: "role", jsonName: "role", property: "role", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserRevokeRoleResponse": message(
    "etcdserverpb.AuthUserRevokeRoleResponse",
    rpc.decodeAuthUserRevokeRoleResponse, rpc.encodeAuthUserRevokeRoleResponse, rpc.newAuthUserRevokeRoleResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthRoleAddRequest": message(
    "etcdserverpb.AuthRoleAddRequest",
    rpc.decodeAuthRoleAddRequest, rpc.encodeAuthRoleAddRequest, rpc.newAuthRoleAddRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthRoleAddResponse": message(
    "etcdserverpb.AuthRoleAddResponse",
    rpc.decodeAuthRoleAddResponse, rpc.encodeAuthRoleAddResponse, rpc.newAuthRoleAddResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthRoleGetRequest": message(
    "etcdserverpb.AuthRoleGetRequest",
    rpc.decodeAuthRoleGetRequest, rpc.encodeAuthRoleGetRequest, rpc.newAuthRoleGetRequest,
    [
      { number: 1, name: "role", jsonName: "role", property: "role", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthRoleGetResponse": message(
    "etcdserverpb.AuthRoleGetResponse",
    rpc.decodeAuthRoleGetResponse, rpc.encodeAuthRoleGetResponse, rpc.newAuthRoleGetResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "perm", jsonName: "perm", property: "perm", kind: "message", type: "authpb.Permission", isRepeated: true },
    ],
  ),
  "authpb.Permission": message(
    "authpb.Permission",
    auth.decodePermission, auth.encodePermission, auth.newPermission,
    [
      { number: 1, name: "permType", jsonName: "permType", property: "permType", kind: "enum", type: "authpb.Permission.Type" },
      { number: 2, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 3, name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
    ],
  ),
  "etcdserverpb.AuthRoleListRequest": message(
    "etcdserverpb.AuthRoleListRequest",
    rpc.decodeAuthRoleListRequest, rpc.encodeAuthRoleListRequest, rpc.newAuthRoleListRequest,
    [],
  ),
  "etcdserverpb.AuthRoleListResponse": message(
    "etcdserverpb.AuthRoleListResponse",
    rpc.decodeAuthRoleListResponse, rpc.encodeAuthRoleListResponse, rpc.newAuthRoleListResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "roles", jsonName: "roles", property: "roles", kind: "string", isRepeated: true },
    ],
  ),
  "etcdserverpb.AuthRoleDeleteRequest": message(
    "etcdserverpb.AuthRoleDeleteRequest",
    rpc.decodeAuthRoleDeleteRequest, rpc.encodeAuthRoleDeleteRequest, rpc.newAuthRoleDeleteRequest,
    [
      { number: 1, name: "role", jsonName: "role", property: "role", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthRoleDeleteResponse": message(
    "etcdserverpb.AuthRoleDeleteResponse",
    rpc.decodeAuthRoleDeleteResponse, rpc.encodeAuthRoleDeleteResponse, rpc.newAuthRoleDeleteResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthRoleGrantPermissionRequest": message(
    "etcdserverpb.AuthRoleGrantPermissionRequest",
    rpc.decodeAuthRoleGrantPermissionRequest, rpc.encodeAuthRoleGrantPermissionRequest, rpc.newAuthRoleGrantPermissionRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "string" },
      { number: 2, name: "perm", jsonName: "perm", property: "perm", kind: "message", type: "authpb.Permission" },
    ],
  ),
  "etcdserverpb.AuthRoleGrantPermissionResponse": message(
    "etcdserverpb.AuthRoleGrantPermissionResponse",
    rpc.decodeAuthRoleGrantPermissionResponse, rpc.encodeAuthRoleGrantPermissionResponse, rpc.newAuthRoleGrantPermissionResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthRoleRevokePermissionRequest": message(
    "etcdserverpb.AuthRoleRevokePermissionRequest",
    rpc.decodeAuthRoleRevokePermissionRequest, rpc.encodeAuthRoleRevokePermissionRequest, rpc.newAuthRoleRevokePermissionRequest,
    [
      { number: 1, name: "role", jsonName: "role", property: "role", kind: "string" },
      { number: 2, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 3, name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
    ],
  ),
  "etcdserverpb.AuthRoleRevokePermissionResponse": message(
    "etcdserverpb.AuthRoleRevokePermissionResponse",
    rpc.decodeAuthRoleRevokePermissionResponse, rpc.encodeAuthRoleRevokePermissionResponse, rpc.newAuthRoleRevokePermissionResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "v3lockpb.LockRequest": message(
    "v3lockpb.LockRequest",
    lock.decodeLockRequest, lock.encodeLockRequest, lock.newLockRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "bytes" },
      { number: 2, name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
    ],
  ),
  "v3lockpb.LockResponse": message(
    "v3lockpb.LockResponse",
    lock.decodeLockResponse, lock.encodeLockResponse, lock.newLockResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "key", jsonName: "key", property: "key", kind: "bytes" },
    ],
  ),
  "v3lockpb.UnlockRequest": message(
    "v3lockpb.UnlockRequest",
    lock.decodeUnlockRequest, lock.encodeUnlockRequest, lock.newUnlockRequest,
    [
      { number: 1, name: "key", jsonName: "key", property: "key", kind: "bytes" },
    ],
  ),
  "v3lockpb.UnlockResponse": message(
    "v3lockpb.UnlockResponse",
    lock.decodeUnlockResponse, lock.encodeUnlockResponse, lock.newUnlockResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "v3electionpb.CampaignRequest": message(
    "v3electionpb.CampaignRequest",
    election.decodeCampaignRequest, election.encodeCampaignRequest, election.newCampaignRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "bytes" },
      { number: 2, name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
      { number: 3, name: "value", jsonName: "value", property: "value", kind: "bytes" },
    ],
  ),
  "v3electionpb.CampaignResponse": message(
    "v3electionpb.CampaignResponse",
    election.decodeCampaignResponse, election.encodeCampaignResponse, election.newCampaignResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "leader", jsonName: "leader", property: "leader", kind: "message", type: "v3electionpb.LeaderKey" },
    ],
  ),
  "v3electionpb.LeaderKey": message(
    "v3electionpb.LeaderKey",
    election.decodeLeaderKey, election.encodeLeaderKey, election.newLeaderKey,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "bytes" },
      { number: 2, name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { number: 3, name: "rev", jsonName: "rev", property: "rev", kind: "int64", isCount: true },
      { number: 4, name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
    ],
  ),
  "v3electionpb.ProclaimRequest": message(
    "v3electionpb.ProclaimRequest",
    election.decodeProclaimRequest, election.encodeProclaimRequest, election.newProclaimRequest,
    [
      { number: 1, name: "leader", jsonName: "leader", property: "leader", kind: "message", type: "v3electionpb.LeaderKey" },
      { number: 2, name: "value", jsonName: "value", property: "value", kind: "bytes" },
    ],
  ),
  "v3electionpb.ProclaimResponse": message(
    "v3electionpb.ProclaimResponse",
    election.decodeProclaimResponse, election.encodeProclaimResponse, election.newProclaimResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "v3electionpb.LeaderRequest": message(
    "v3electionpb.LeaderRequest",
    election.decodeLeaderRequest, election.encodeLeaderRequest, election.newLeaderRequest,
    [
      { number: 1, name: "name", jsonName: "name", property: "name", kind: "bytes" },
    ],
  ),
  "v3electionpb.LeaderResponse": message(
    "v3electionpb.LeaderResponse",
    election.decodeLeaderResponse, election.encodeLeaderResponse, election.newLeaderResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { number: 2, name: "kv", jsonName: "kv", property: "kv", kind: "message", type: "mvccpb.KeyValue" },
    ],
  ),
  "v3electionpb.ResignRequest": message(
    "v3electionpb.ResignRequest",
    election.decodeResignRequest, election.encodeResignRequest, election.newResignRequest,
    [
      { number: 1, name: "leader", jsonName: "leader", property: "leader", kind: "message", type: "v3electionpb.LeaderKey" },
    ],
  ),
  "v3electionpb.ResignResponse": message(
    "v3electionpb.ResignResponse",
    election.decodeResignResponse, election.encodeResignResponse, election.newResignResponse,
    [
      { number: 1, name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
};

/** The values of each enum, keyed by the enum's full name. */
export const ENUMS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  "etcdserverpb.RangeRequest.SortOrder": { NONE: 0, ASCEND: 1, DESCEND: 2 },
  "etcdserverpb.RangeRequest.SortTarget": { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 },
  "etcdserverpb.Compare.CompareResult": { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 },
  "etcdserverpb.Compare.CompareTarget": { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 },
  "etcdserverpb.WatchCreateRequest.FilterType": { NOPUT: 0, NODELETE: 1 },
  "mvccpb.Event.EventType": { PUT: 0, DELETE: 1 },
  "etcdserverpb.AlarmRequest.AlarmAction": { GET: 0, ACTIVATE: 1, DEACTIVATE: 2 },
  "etcdserverpb.AlarmType": { NONE: 0, NOSPACE: 1, CORRUPT: 2 },
  "etcdserverpb.DowngradeRequest.DowngradeAction": { VALIDATE: 0, ENABLE: 1, CANCEL: 2 },
  "authpb.Permission.Type": { READ: 0, WRITE: 1, READWRITE: 2 },
};
