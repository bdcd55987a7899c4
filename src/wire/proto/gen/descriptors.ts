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
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
      { name: "limit", jsonName: "limit", property: "limit", kind: "int64", isCount: true },
      { name: "revision", jsonName: "revision", property: "revision", kind: "int64", isCount: true },
      { name: "sort_order", jsonName: "sortOrder", property: "sortOrder", kind: "enum", type: "etcdserverpb.RangeRequest.SortOrder" },
      { name: "sort_target", jsonName: "sortTarget", property: "sortTarget", kind: "enum", type: "etcdserverpb.RangeRequest.SortTarget" },
      { name: "serializable", jsonName: "serializable", property: "serializable", kind: "bool" },
      { name: "keys_only", jsonName: "keysOnly", property: "keysOnly", kind: "bool" },
      { name: "count_only", jsonName: "countOnly", property: "countOnly", kind: "bool" },
      { name: "min_mod_revision", jsonName: "minModRevision", property: "minModRevision", kind: "int64", isCount: true },
      { name: "max_mod_revision", jsonName: "maxModRevision", property: "maxModRevision", kind: "int64", isCount: true },
      { name: "min_create_revision", jsonName: "minCreateRevision", property: "minCreateRevision", kind: "int64", isCount: true },
      { name: "max_create_revision", jsonName: "maxCreateRevision", property: "maxCreateRevision", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.RangeResponse": message(
    "etcdserverpb.RangeResponse",
    rpc.decodeRangeResponse, rpc.encodeRangeResponse, rpc.newRangeResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "kvs", jsonName: "kvs", property: "kvs", kind: "message", type: "mvccpb.KeyValue", isRepeated: true },
      { name: "more", jsonName: "more", property: "more", kind: "bool" },
      { name: "count", jsonName: "count", property: "count", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.ResponseHeader": message(
    "etcdserverpb.ResponseHeader",
    rpc.decodeResponseHeader, rpc.encodeResponseHeader, rpc.newResponseHeader,
    [
      { name: "cluster_id", jsonName: "clusterId", property: "clusterId", kind: "uint64" },
      { name: "member_id", jsonName: "memberId", property: "memberId", kind: "uint64" },
      { name: "revision", jsonName: "revision", property: "revision", kind: "int64", isCount: true },
      { name: "raft_term", jsonName: "raftTerm", property: "raftTerm", kind: "uint64", isCount: true },
    ],
  ),
  "mvccpb.KeyValue": message(
    "mvccpb.KeyValue",
    kv.decodeKeyValue, kv.encodeKeyValue, kv.newKeyValue,
    [
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "create_revision", jsonName: "createRevision", property: "createRevision", kind: "int64", isCount: true },
      { name: "mod_revision", jsonName: "modRevision", property: "modRevision", kind: "int64", isCount: true },
      { name: "version", jsonName: "version", property: "version", kind: "int64", isCount: true },
      { name: "value", jsonName: "value", property: "value", kind: "bytes" },
      { name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
    ],
  ),
  "etcdserverpb.RangeStreamResponse": message(
    "etcdserverpb.RangeStreamResponse",
    rpc.decodeRangeStreamResponse, rpc.encodeRangeStreamResponse, rpc.newRangeStreamResponse,
    [
      { name: "range_response", jsonName: "rangeResponse", property: "rangeResponse", kind: "message", type: "etcdserverpb.RangeResponse" },
    ],
  ),
  "etcdserverpb.PutRequest": message(
    "etcdserverpb.PutRequest",
    rpc.decodePutRequest, rpc.encodePutRequest, rpc.newPutRequest,
    [
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "value", jsonName: "value", property: "value", kind: "bytes" },
      { name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
      { name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "bool" },
      { name: "ignore_value", jsonName: "ignoreValue", property: "ignoreValue", kind: "bool" },
      { name: "ignore_lease", jsonName: "ignoreLease", property: "ignoreLease", kind: "bool" },
    ],
  ),
  "etcdserverpb.PutResponse": message(
    "etcdserverpb.PutResponse",
    rpc.decodePutResponse, rpc.encodePutResponse, rpc.newPutResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "message", type: "mvccpb.KeyValue" },
    ],
  ),
  "etcdserverpb.DeleteRangeRequest": message(
    "etcdserverpb.DeleteRangeRequest",
    rpc.decodeDeleteRangeRequest, rpc.encodeDeleteRangeRequest, rpc.newDeleteRangeRequest,
    [
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
      { name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "bool" },
    ],
  ),
  "etcdserverpb.DeleteRangeResponse": message(
    "etcdserverpb.DeleteRangeResponse",
    rpc.decodeDeleteRangeResponse, rpc.encodeDeleteRangeResponse, rpc.newDeleteRangeResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "deleted", jsonName: "deleted", property: "deleted", kind: "int64", isCount: true },
      { name: "prev_kvs", jsonName: "prevKvs", property: "prevKvs", kind: "message", type: "mvccpb.KeyValue", isRepeated: true },
    ],
  ),
  "etcdserverpb.TxnRequest": message(
    "etcdserverpb.TxnRequest",
    rpc.decodeTxnRequest, rpc.encodeTxnRequest, rpc.newTxnRequest,
    [
      { name: "compare", jsonName: "compare", property: "compare", kind: "message", type: "etcdserverpb.Compare", isRepeated: true },
      { name: "success", jsonName: "success", property: "success", kind: "message", type: "etcdserverpb.RequestOp", isRepeated: true },
      { name: "failure", jsonName: "failure", property: "failure", kind: "message", type: "etcdserverpb.RequestOp", isRepeated: true },
    ],
  ),
  "etcdserverpb.Compare": message(
    "etcdserverpb.Compare",
    rpc.decodeCompare, rpc.encodeCompare, rpc.newCompare,
    [
      { name: "result", jsonName: "result", property: "result", kind: "enum", type: "etcdserverpb.Compare.CompareResult" },
      { name: "target", jsonName: "target", property: "target", kind: "enum", type: "etcdserverpb.Compare.CompareTarget" },
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "version", jsonName: "version", property: "version", kind: "int64", isCount: true, oneof: "etcdserverpb.Compare.target_union" },
      { name: "create_revision", jsonName: "createRevision", property: "createRevision", kind: "int64", isCount: true, oneof: "etcdserverpb.Compare.target_union" },
      { name: "mod_revision", jsonName: "modRevision", property: "modRevision", kind: "int64", isCount: true, oneof: "etcdserverpb.Compare.target_union" },
      { name: "value", jsonName: "value", property: "value", kind: "bytes", oneof: "etcdserverpb.Compare.target_union" },
      { name: "lease", jsonName: "lease", property: "lease", kind: "int64", oneof: "etcdserverpb.Compare.target_union" },
      { name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
    ],
  ),
  "etcdserverpb.RequestOp": message(
    "etcdserverpb.RequestOp",
    rpc.decodeRequestOp, rpc.encodeRequestOp, rpc.newRequestOp,
    [
      { name: "request_range", jsonName: "requestRange", property: "requestRange", kind: "message", type: "etcdserverpb.RangeRequest", oneof: "etcdserverpb.RequestOp.request" },
      { name: "request_put", jsonName: "requestPut", property: "requestPut", kind: "message", type: "etcdserverpb.PutRequest", oneof: "etcdserverpb.RequestOp.request" },
      { name: "request_delete_range", jsonName: "requestDeleteRange", property: "requestDeleteRange", kind: "message", type: "etcdserverpb.DeleteRangeRequest", oneof: "etcdserverpb.RequestOp.request" },
      { name: "request_txn", jsonName: "requestTxn", property: "requestTxn", kind: "message", type: "etcdserverpb.TxnRequest", oneof: "etcdserverpb.RequestOp.request" },
    ],
  ),
  "etcdserverpb.TxnResponse": message(
    "etcdserverpb.TxnResponse",
    rpc.decodeTxnResponse, rpc.encodeTxnResponse, rpc.newTxnResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "succeeded", jsonName: "succeeded", property: "succeeded", kind: "bool" },
      { name: "responses", jsonName: "responses", property: "responses", kind: "message", type: "etcdserverpb.ResponseOp", isRepeated: true },
    ],
  ),
  "etcdserverpb.ResponseOp": message(
    "etcdserverpb.ResponseOp",
    rpc.decodeResponseOp, rpc.encodeResponseOp, rpc.newResponseOp,
    [
      { name: "response_range", jsonName: "responseRange", property: "responseRange", kind: "message", type: "etcdserverpb.RangeResponse", oneof: "etcdserverpb.ResponseOp.response" },
      { name: "response_put", jsonName: "responsePut", property: "responsePut", kind: "message", type: "etcdserverpb.PutResponse", oneof: "etcdserverpb.ResponseOp.response" },
      { name: "response_delete_range", jsonName: "responseDeleteRange", property: "responseDeleteRange", kind: "message", type: "etcdserverpb.DeleteRangeResponse", oneof: "etcdserverpb.ResponseOp.response" },
      { name: "response_txn", jsonName: "responseTxn", property: "responseTxn", kind: "message", type: "etcdserverpb.TxnResponse", oneof: "etcdserverpb.ResponseOp.response" },
    ],
  ),
  "etcdserverpb.CompactionRequest": message(
    "etcdserverpb.CompactionRequest",
    rpc.decodeCompactionRequest, rpc.encodeCompactionRequest, rpc.newCompactionRequest,
    [
      { name: "revision", jsonName: "revision", property: "revision", kind: "int64", isCount: true },
      { name: "physical", jsonName: "physical", property: "physical", kind: "bool" },
    ],
  ),
  "etcdserverpb.CompactionResponse": message(
    "etcdserverpb.CompactionResponse",
    rpc.decodeCompactionResponse, rpc.encodeCompactionResponse, rpc.newCompactionResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.WatchRequest": message(
    "etcdserverpb.WatchRequest",
    rpc.decodeWatchRequest, rpc.encodeWatchRequest, rpc.newWatchRequest,
    [
      { name: "create_request", jsonName: "createRequest", property: "createRequest", kind: "message", type: "etcdserverpb.WatchCreateRequest", oneof: "etcdserverpb.WatchRequest.request_union" },
      { name: "cancel_request", jsonName: "cancelRequest", property: "cancelRequest", kind: "message", type: "etcdserverpb.WatchCancelRequest", oneof: "etcdserverpb.WatchRequest.request_union" },
      { name: "progress_request", jsonName: "progressRequest", property: "progressRequest", kind: "message", type: "etcdserverpb.WatchProgressRequest", oneof: "etcdserverpb.WatchRequest.request_union" },
    ],
  ),
  "etcdserverpb.WatchCreateRequest": message(
    "etcdserverpb.WatchCreateRequest",
    rpc.decodeWatchCreateRequest, rpc.encodeWatchCreateRequest, rpc.newWatchCreateRequest,
    [
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
      { name: "start_revision", jsonName: "startRevision", property: "startRevision", kind: "int64", isCount: true },
      { name: "progress_notify", jsonName: "progressNotify", property: "progressNotify", kind: "bool" },
      { name: "filters", jsonName: "filters", property: "filters", kind: "enum", type: "etcdserverpb.WatchCreateRequest.FilterType", isRepeated: true },
      { name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "bool" },
      { name: "watch_id", jsonName: "watchId", property: "watchId", kind: "int64", isCount: true },
      { name: "fragment", jsonName: "fragment", property: "fragment", kind: "bool" },
    ],
  ),
  "etcdserverpb.WatchCancelRequest": message(
    "etcdserverpb.WatchCancelRequest",
    rpc.decodeWatchCancelRequest, rpc.encodeWatchCancelRequest, rpc.newWatchCancelRequest,
    [
      { name: "watch_id", jsonName: "watchId", property: "watchId", kind: "int64", isCount: true },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "watch_id", jsonName: "watchId", property: "watchId", kind: "int64", isCount: true },
      { name: "created", jsonName: "created", property: "created", kind: "bool" },
      { name: "canceled", jsonName: "canceled", property: "canceled", kind: "bool" },
      { name: "compact_revision", jsonName: "compactRevision", property: "compactRevision", kind: "int64", isCount: true },
      { name: "cancel_reason", jsonName: "cancelReason", property: "cancelReason", kind: "string" },
      { name: "fragment", jsonName: "fragment", property: "fragment", kind: "bool" },
      { name: "events", jsonName: "events", property: "events", kind: "message", type: "mvccpb.Event", isRepeated: true },
    ],
  ),
  "mvccpb.Event": message(
    "mvccpb.Event",
    kv.decodeEvent, kv.encodeEvent, kv.newEvent,
    [
      { name: "type", jsonName: "type", property: "type", kind: "enum", type: "mvccpb.Event.EventType" },
      { name: "kv", jsonName: "kv", property: "kv", kind: "message", type: "mvccpb.KeyValue" },
      { name: "prev_kv", jsonName: "prevKv", property: "prevKv", kind: "message", type: "mvccpb.KeyValue" },
    ],
  ),
  "etcdserverpb.LeaseGrantRequest": message(
    "etcdserverpb.LeaseGrantRequest",
    rpc.decodeLeaseGrantRequest, rpc.encodeLeaseGrantRequest, rpc.newLeaseGrantRequest,
    [
      { name: "TTL", jsonName: "TTL", property: "ttl", kind: "int64", isCount: true },
      { name: "ID", jsonName: "ID", property: "id", kind: "int64" },
    ],
  ),
  "etcdserverpb.LeaseGrantResponse": message(
    "etcdserverpb.LeaseGrantResponse",
    rpc.decodeLeaseGrantResponse, rpc.encodeLeaseGrantResponse, rpc.newLeaseGrantResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "ID", jsonName: "ID", property: "id", kind: "int64" },
      { name: "TTL", jsonName: "TTL", property: "ttl", kind: "int64", isCount: true },
      { name: "error", jsonName: "error", property: "error", kind: "string" },
    ],
  ),
  "etcdserverpb.LeaseRevokeRequest": message(
    "etcdserverpb.LeaseRevokeRequest",
    rpc.decodeLeaseRevokeRequest, rpc.encodeLeaseRevokeRequest, rpc.newLeaseRevokeRequest,
    [
      { name: "ID", jsonName: "ID", property: "id", kind: "int64" },
    ],
  ),
  "etcdserverpb.LeaseRevokeResponse": message(
    "etcdserverpb.LeaseRevokeResponse",
    rpc.decodeLeaseRevokeResponse, rpc.encodeLeaseRevokeResponse, rpc.newLeaseRevokeResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.LeaseKeepAliveRequest": message(
    "etcdserverpb.LeaseKeepAliveRequest",
    rpc.decodeLeaseKeepAliveRequest, rpc.encodeLeaseKeepAliveRequest, rpc.newLeaseKeepAliveRequest,
    [
      { name: "ID", jsonName: "ID", property: "id", kind: "int64" },
    ],
  ),
  "etcdserverpb.LeaseKeepAliveResponse": message(
    "etcdserverpb.LeaseKeepAliveResponse",
    rpc.decodeLeaseKeepAliveResponse, rpc.encodeLeaseKeepAliveResponse, rpc.newLeaseKeepAliveResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "ID", jsonName: "ID", property: "id", kind: "int64" },
      { name: "TTL", jsonName: "TTL", property: "ttl", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.LeaseTimeToLiveRequest": message(
    "etcdserverpb.LeaseTimeToLiveRequest",
    rpc.decodeLeaseTimeToLiveRequest, rpc.encodeLeaseTimeToLiveRequest, rpc.newLeaseTimeToLiveRequest,
    [
      { name: "ID", jsonName: "ID", property: "id", kind: "int64" },
      { name: "keys", jsonName: "keys", property: "keys", kind: "bool" },
    ],
  ),
  "etcdserverpb.LeaseTimeToLiveResponse": message(
    "etcdserverpb.LeaseTimeToLiveResponse",
    rpc.decodeLeaseTimeToLiveResponse, rpc.encodeLeaseTimeToLiveResponse, rpc.newLeaseTimeToLiveResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "ID", jsonName: "ID", property: "id", kind: "int64" },
      { name: "TTL", jsonName: "TTL", property: "ttl", kind: "int64", isCount: true },
      { name: "grantedTTL", jsonName: "grantedTTL", property: "grantedTtl", kind: "int64", isCount: true },
      { name: "keys", jsonName: "keys", property: "keys", kind: "bytes", isRepeated: true },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "leases", jsonName: "leases", property: "leases", kind: "message", type: "etcdserverpb.LeaseStatus", isRepeated: true },
    ],
  ),
  "etcdserverpb.LeaseStatus": message(
    "etcdserverpb.LeaseStatus",
    rpc.decodeLeaseStatus, rpc.encodeLeaseStatus, rpc.newLeaseStatus,
    [
      { name: "ID", jsonName: "ID", property: "id", kind: "int64" },
    ],
  ),
  "etcdserverpb.MemberAddRequest": message(
    "etcdserverpb.MemberAddRequest",
    rpc.decodeMemberAddRequest, rpc.encodeMemberAddRequest, rpc.newMemberAddRequest,
    [
      { name: "peerURLs", jsonName: "peerURLs", property: "peerUrls", kind: "string", isRepeated: true },
      { name: "isLearner", jsonName: "isLearner", property: "isLearner", kind: "bool" },
    ],
  ),
  "etcdserverpb.MemberAddResponse": message(
    "etcdserverpb.MemberAddResponse",
    rpc.decodeMemberAddResponse, rpc.encodeMemberAddResponse, rpc.newMemberAddResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "member", jsonName: "member", property: "member", kind: "message", type: "etcdserverpb.Member" },
      { name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.Member": message(
    "etcdserverpb.Member",
    rpc.decodeMember, rpc.encodeMember, rpc.newMember,
    [
      { name: "ID", jsonName: "ID", property: "id", kind: "uint64" },
      { name: "name", jsonName: "name", property: "name", kind: "string" },
      { name: "peerURLs", jsonName: "peerURLs", property: "peerUrls", kind: "string", isRepeated: true },
      { name: "clientURLs", jsonName: "clientURLs", property: "clientUrls", kind: "string", isRepeated: true },
      { name: "isLearner", jsonName: "isLearner", property: "isLearner", kind: "bool" },
    ],
  ),
  "etcdserverpb.MemberRemoveRequest": message(
    "etcdserverpb.MemberRemoveRequest",
    rpc.decodeMemberRemoveRequest, rpc.encodeMemberRemoveRequest, rpc.newMemberRemoveRequest,
    [
      { name: "ID", jsonName: "ID", property: "id", kind: "uint64" },
    ],
  ),
  "etcdserverpb.MemberRemoveResponse": message(
    "etcdserverpb.MemberRemoveResponse",
    rpc.decodeMemberRemoveResponse, rpc.encodeMemberRemoveResponse, rpc.newMemberRemoveResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.MemberUpdateRequest": message(
    "etcdserverpb.MemberUpdateRequest",
    rpc.decodeMemberUpdateRequest, rpc.encodeMemberUpdateRequest, rpc.newMemberUpdateRequest,
    [
      { name: "ID", jsonName: "ID", property: "id", kind: "uint64" },
      { name: "peerURLs", jsonName: "peerURLs", property: "peerUrls", kind: "string", isRepeated: true },
    ],
  ),
  "etcdserverpb.MemberUpdateResponse": message(
    "etcdserverpb.MemberUpdateResponse",
    rpc.decodeMemberUpdateResponse, rpc.encodeMemberUpdateResponse, rpc.newMemberUpdateResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.MemberListRequest": message(
    "etcdserverpb.MemberListRequest",
    rpc.decodeMemberListRequest, rpc.encodeMemberListRequest, rpc.newMemberListRequest,
    [
      { name: "linearizable", jsonName: "linearizable", property: "linearizable", kind: "bool" },
    ],
  ),
  "etcdserverpb.MemberListResponse": message(
    "etcdserverpb.MemberListResponse",
    rpc.decodeMemberListResponse, rpc.encodeMemberListResponse, rpc.newMemberListResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.MemberPromoteRequest": message(
    "etcdserverpb.MemberPromoteRequest",
    rpc.decodeMemberPromoteRequest, rpc.encodeMemberPromoteRequest, rpc.newMemberPromoteRequest,
    [
      { name: "ID", jsonName: "ID", property: "id", kind: "uint64" },
    ],
  ),
  "etcdserverpb.MemberPromoteResponse": message(
    "etcdserverpb.MemberPromoteResponse",
    rpc.decodeMemberPromoteResponse, rpc.encodeMemberPromoteResponse, rpc.newMemberPromoteResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "members", jsonName: "members", property: "members", kind: "message", type: "etcdserverpb.Member", isRepeated: true },
    ],
  ),
  "etcdserverpb.AlarmRequest": message(
    "etcdserverpb.AlarmRequest",
    rpc.decodeAlarmRequest, rpc.encodeAlarmRequest, rpc.newAlarmRequest,
    [
      { name: "action", jsonName: "action", property: "action", kind: "enum", type: "etcdserverpb.AlarmRequest.AlarmAction" },
      { name: "memberID", jsonName: "memberID", property: "memberId", kind: "uint64" },
      { name: "alarm", jsonName: "alarm", property: "alarm", kind: "enum", type: "etcdserverpb.AlarmType" },
    ],
  ),
  "etcdserverpb.AlarmResponse": message(
    "etcdserverpb.AlarmResponse",
    rpc.decodeAlarmResponse, rpc.encodeAlarmResponse, rpc.newAlarmResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "alarms", jsonName: "alarms", property: "alarms", kind: "message", type: "etcdserverpb.AlarmMember", isRepeated: true },
    ],
  ),
  "etcdserverpb.AlarmMember": message(
    "etcdserverpb.AlarmMember",
    rpc.decodeAlarmMember, rpc.encodeAlarmMember, rpc.newAlarmMember,
    [
      { name: "memberID", jsonName: "memberID", property: "memberId", kind: "uint64" },
      { name: "alarm", jsonName: "alarm", property: "alarm", kind: "enum", type: "etcdserverpb.AlarmType" },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "version", jsonName: "version", property: "version", kind: "string" },
      { name: "dbSize", jsonName: "dbSize", property: "dbSize", kind: "int64", isCount: true },
      { name: "leader", jsonName: "leader", property: "leader", kind: "uint64" },
      { name: "raftIndex", jsonName: "raftIndex", property: "raftIndex", kind: "uint64", isCount: true },
      { name: "raftTerm", jsonName: "raftTerm", property: "raftTerm", kind: "uint64", isCount: true },
      { name: "raftAppliedIndex", jsonName: "raftAppliedIndex", property: "raftAppliedIndex", kind: "uint64", isCount: true },
      { name: "errors", jsonName: "errors", property: "errors", kind: "string", isRepeated: true },
      { name: "dbSizeInUse", jsonName: "dbSizeInUse", property: "dbSizeInUse", kind: "int64", isCount: true },
      { name: "isLearner", jsonName: "isLearner", property: "isLearner", kind: "bool" },
      { name: "storageVersion", jsonName: "storageVersion", property: "storageVersion", kind: "string" },
      { name: "dbSizeQuota", jsonName: "dbSizeQuota", property: "dbSizeQuota", kind: "int64", isCount: true },
      { name: "downgradeInfo", jsonName: "downgradeInfo", property: "downgradeInfo", kind: "message", type: "etcdserverpb.DowngradeInfo" },
    ],
  ),
  "etcdserverpb.DowngradeInfo": message(
    "etcdserverpb.DowngradeInfo",
    rpc.decodeDowngradeInfo, rpc.encodeDowngradeInfo, rpc.newDowngradeInfo,
    [
      { name: "enabled", jsonName: "enabled", property: "enabled", kind: "bool" },
      { name: "targetVersion", jsonName: "targetVersion", property: "targetVersion", kind: "string" },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "hash", jsonName: "hash", property: "hash", kind: "uint32" },
    ],
  ),
  "etcdserverpb.HashKVRequest": message(
    "etcdserverpb.HashKVRequest",
    rpc.decodeHashKVRequest, rpc.encodeHashKVRequest, rpc.newHashKVRequest,
    [
      { name: "revision", jsonName: "revision", property: "revision", kind: "int64", isCount: true },
    ],
  ),
  "etcdserverpb.HashKVResponse": message(
    "etcdserverpb.HashKVResponse",
    rpc.decodeHashKVResponse, rpc.encodeHashKVResponse, rpc.newHashKVResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "hash", jsonName: "hash", property: "hash", kind: "uint32" },
      { name: "compact_revision", jsonName: "compactRevision", property: "compactRevision", kind: "int64", isCount: true },
      { name: "hash_revision", jsonName: "hashRevision", property: "hashRevision", kind: "int64", isCount: true },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "remaining_bytes", jsonName: "remainingBytes", property: "remainingBytes", kind: "uint64", isCount: true },
      { name: "blob", jsonName: "blob", property: "blob", kind: "bytes" },
      { name: "version", jsonName: "version", property: "version", kind: "string" },
    ],
  ),
  "etcdserverpb.MoveLeaderRequest": message(
    "etcdserverpb.MoveLeaderRequest",
    rpc.decodeMoveLeaderRequest, rpc.encodeMoveLeaderRequest, rpc.newMoveLeaderRequest,
    [
      { name: "targetID", jsonName: "targetID", property: "targetId", kind: "uint64" },
    ],
  ),
  "etcdserverpb.MoveLeaderResponse": message(
    "etcdserverpb.MoveLeaderResponse",
    rpc.decodeMoveLeaderResponse, rpc.encodeMoveLeaderResponse, rpc.newMoveLeaderResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.DowngradeRequest": message(
    "etcdserverpb.DowngradeRequest",
    rpc.decodeDowngradeRequest, rpc.encodeDowngradeRequest, rpc.newDowngradeRequest,
    [
      { name: "action", jsonName: "action", property: "action", kind: "enum", type: "etcdserverpb.DowngradeRequest.DowngradeAction" },
      { name: "version", jsonName: "version", property: "version", kind: "string" },
    ],
  ),
  "etcdserverpb.DowngradeResponse": message(
    "etcdserverpb.DowngradeResponse",
    rpc.decodeDowngradeResponse, rpc.encodeDowngradeResponse, rpc.newDowngradeResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "version", jsonName: "version", property: "version", kind: "string" },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "enabled", jsonName: "enabled", property: "enabled", kind: "bool" },
      { name: "authRevision", jsonName: "authRevision", property: "authRevision", kind: "uint64", isCount: true },
    ],
  ),
  "etcdserverpb.AuthenticateRequest": message(
    "etcdserverpb.AuthenticateRequest",
    rpc.decodeAuthenticateRequest, rpc.encodeAuthenticateRequest, rpc.newAuthenticateRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "string" },
      { name: "password", jsonName: "password", property: "password", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthenticateResponse": message(
    "etcdserverpb.AuthenticateResponse",
    rpc.decodeAuthenticateResponse, rpc.encodeAuthenticateResponse, rpc.newAuthenticateResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "token", jsonName: "token", property: "token", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserAddRequest": message(
    "etcdserverpb.AuthUserAddRequest",
    rpc.decodeAuthUserAddRequest, rpc.encodeAuthUserAddRequest, rpc.newAuthUserAddRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "string" },
      { name: "password", jsonName: "password", property: "password", kind: "string" },
      { name: "options", jsonName: "options", property: "options", kind: "message", type: "authpb.UserAddOptions" },
      { name: "hashedPassword", jsonName: "hashedPassword", property: "hashedPassword", kind: "string" },
    ],
  ),
  "authpb.UserAddOptions": message(
    "authpb.UserAddOptions",
    auth.decodeUserAddOptions, auth.encodeUserAddOptions, auth.newUserAddOptions,
    [
      { name: "no_password", jsonName: "noPassword", property: "noPassword", kind: "bool" },
    ],
  ),
  "etcdserverpb.AuthUserAddResponse": message(
    "etcdserverpb.AuthUserAddResponse",
    rpc.decodeAuthUserAddResponse, rpc.encodeAuthUserAddResponse, rpc.newAuthUserAddResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthUserGetRequest": message(
    "etcdserverpb.AuthUserGetRequest",
    rpc.decodeAuthUserGetRequest, rpc.encodeAuthUserGetRequest, rpc.newAuthUserGetRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserGetResponse": message(
    "etcdserverpb.AuthUserGetResponse",
    rpc.decodeAuthUserGetResponse, rpc.encodeAuthUserGetResponse, rpc.newAuthUserGetResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "roles", jsonName: "roles", property: "roles", kind: "string", isRepeated: true },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "users", jsonName: "users", property: "users", kind: "string", isRepeated: true },
    ],
  ),
  "etcdserverpb.AuthUserDeleteRequest": message(
    "etcdserverpb.AuthUserDeleteRequest",
    rpc.decodeAuthUserDeleteRequest, rpc.encodeAuthUserDeleteRequest, rpc.newAuthUserDeleteRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserDeleteResponse": message(
    "etcdserverpb.AuthUserDeleteResponse",
    rpc.decodeAuthUserDeleteResponse, rpc.encodeAuthUserDeleteResponse, rpc.newAuthUserDeleteResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthUserChangePasswordRequest": message(
    "etcdserverpb.AuthUserChangePasswordRequest",
    rpc.decodeAuthUserChangePasswordRequest, rpc.encodeAuthUserChangePasswordRequest, rpc.newAuthUserChangePasswordRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "string" },
      { name: "password", jsonName: "password", property: "password", kind: "string" },
      { name: "hashedPassword", jsonName: "hashedPassword", property: "hashedPassword", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserChangePasswordResponse": message(
    "etcdserverpb.AuthUserChangePasswordResponse",
    rpc.decodeAuthUserChangePasswordResponse, rpc.encodeAuthUserChangePasswordResponse, rpc.newAuthUserChangePasswordResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthUserGrantRoleRequest": message(
    "etcdserverpb.AuthUserGrantRoleRequest",
    rpc.decodeAuthUserGrantRoleRequest, rpc.encodeAuthUserGrantRoleRequest, rpc.newAuthUserGrantRoleRequest,
    [
      { name: "user", jsonName: "user", property: "user", kind: "string" },
      { name: "role", jsonName: "role", property: "role", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserGrantRoleResponse": message(
    "etcdserverpb.AuthUserGrantRoleResponse",
    rpc.decodeAuthUserGrantRoleResponse, rpc.encodeAuthUserGrantRoleResponse, rpc.newAuthUserGrantRoleResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthUserRevokeRoleRequest": message(
    "etcdserverpb.AuthUserRevokeRoleRequest",
    rpc.decodeAuthUserRevokeRoleRequest, rpc.encodeAuthUserRevokeRoleRequest, rpc.newAuthUserRevokeRoleRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "string" },
      { name: "role", jsonName: "role", property: "role", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthUserRevokeRoleResponse": message(
    "etcdserverpb.AuthUserRevokeRoleResponse",
    rpc.decodeAuthUserRevokeRoleResponse, rpc.encodeAuthUserRevokeRoleResponse, rpc.newAuthUserRevokeRoleResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthRoleAddRequest": message(
    "etcdserverpb.AuthRoleAddRequest",
    rpc.decodeAuthRoleAddRequest, rpc.encodeAuthRoleAddRequest, rpc.newAuthRoleAddRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthRoleAddResponse": message(
    "etcdserverpb.AuthRoleAddResponse",
    rpc.decodeAuthRoleAddResponse, rpc.encodeAuthRoleAddResponse, rpc.newAuthRoleAddResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthRoleGetRequest": message(
    "etcdserverpb.AuthRoleGetRequest",
    rpc.decodeAuthRoleGetRequest, rpc.encodeAuthRoleGetRequest, rpc.newAuthRoleGetRequest,
    [
      { name: "role", jsonName: "role", property: "role", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthRoleGetResponse": message(
    "etcdserverpb.AuthRoleGetResponse",
    rpc.decodeAuthRoleGetResponse, rpc.encodeAuthRoleGetResponse, rpc.newAuthRoleGetResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "perm", jsonName: "perm", property: "perm", kind: "message", type: "authpb.Permission", isRepeated: true },
    ],
  ),
  "authpb.Permission": message(
    "authpb.Permission",
    auth.decodePermission, auth.encodePermission, auth.newPermission,
    [
      { name: "permType", jsonName: "permType", property: "permType", kind: "enum", type: "authpb.Permission.Type" },
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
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
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "roles", jsonName: "roles", property: "roles", kind: "string", isRepeated: true },
    ],
  ),
  "etcdserverpb.AuthRoleDeleteRequest": message(
    "etcdserverpb.AuthRoleDeleteRequest",
    rpc.decodeAuthRoleDeleteRequest, rpc.encodeAuthRoleDeleteRequest, rpc.newAuthRoleDeleteRequest,
    [
      { name: "role", jsonName: "role", property: "role", kind: "string" },
    ],
  ),
  "etcdserverpb.AuthRoleDeleteResponse": message(
    "etcdserverpb.AuthRoleDeleteResponse",
    rpc.decodeAuthRoleDeleteResponse, rpc.encodeAuthRoleDeleteResponse, rpc.newAuthRoleDeleteResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthRoleGrantPermissionRequest": message(
    "etcdserverpb.AuthRoleGrantPermissionRequest",
    rpc.decodeAuthRoleGrantPermissionRequest, rpc.encodeAuthRoleGrantPermissionRequest, rpc.newAuthRoleGrantPermissionRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "string" },
      { name: "perm", jsonName: "perm", property: "perm", kind: "message", type: "authpb.Permission" },
    ],
  ),
  "etcdserverpb.AuthRoleGrantPermissionResponse": message(
    "etcdserverpb.AuthRoleGrantPermissionResponse",
    rpc.decodeAuthRoleGrantPermissionResponse, rpc.encodeAuthRoleGrantPermissionResponse, rpc.newAuthRoleGrantPermissionResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "etcdserverpb.AuthRoleRevokePermissionRequest": message(
    "etcdserverpb.AuthRoleRevokePermissionRequest",
    rpc.decodeAuthRoleRevokePermissionRequest, rpc.encodeAuthRoleRevokePermissionRequest, rpc.newAuthRoleRevokePermissionRequest,
    [
      { name: "role", jsonName: "role", property: "role", kind: "string" },
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "range_end", jsonName: "rangeEnd", property: "rangeEnd", kind: "bytes" },
    ],
  ),
  "etcdserverpb.AuthRoleRevokePermissionResponse": message(
    "etcdserverpb.AuthRoleRevokePermissionResponse",
    rpc.decodeAuthRoleRevokePermissionResponse, rpc.encodeAuthRoleRevokePermissionResponse, rpc.newAuthRoleRevokePermissionResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "v3lockpb.LockRequest": message(
    "v3lockpb.LockRequest",
    lock.decodeLockRequest, lock.encodeLockRequest, lock.newLockRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "bytes" },
      { name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
    ],
  ),
  "v3lockpb.LockResponse": message(
    "v3lockpb.LockResponse",
    lock.decodeLockResponse, lock.encodeLockResponse, lock.newLockResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
    ],
  ),
  "v3lockpb.UnlockRequest": message(
    "v3lockpb.UnlockRequest",
    lock.decodeUnlockRequest, lock.encodeUnlockRequest, lock.newUnlockRequest,
    [
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
    ],
  ),
  "v3lockpb.UnlockResponse": message(
    "v3lockpb.UnlockResponse",
    lock.decodeUnlockResponse, lock.encodeUnlockResponse, lock.newUnlockResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "v3electionpb.CampaignRequest": message(
    "v3electionpb.CampaignRequest",
    election.decodeCampaignRequest, election.encodeCampaignRequest, election.newCampaignRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "bytes" },
      { name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
      { name: "value", jsonName: "value", property: "value", kind: "bytes" },
    ],
  ),
  "v3electionpb.CampaignResponse": message(
    "v3electionpb.CampaignResponse",
    election.decodeCampaignResponse, election.encodeCampaignResponse, election.newCampaignResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "leader", jsonName: "leader", property: "leader", kind: "message", type: "v3electionpb.LeaderKey" },
    ],
  ),
  "v3electionpb.LeaderKey": message(
    "v3electionpb.LeaderKey",
    election.decodeLeaderKey, election.encodeLeaderKey, election.newLeaderKey,
    [
      { name: "name", jsonName: "name", property: "name", kind: "bytes" },
      { name: "key", jsonName: "key", property: "key", kind: "bytes" },
      { name: "rev", jsonName: "rev", property: "rev", kind: "int64", isCount: true },
      { name: "lease", jsonName: "lease", property: "lease", kind: "int64" },
    ],
  ),
  "v3electionpb.ProclaimRequest": message(
    "v3electionpb.ProclaimRequest",
    election.decodeProclaimRequest, election.encodeProclaimRequest, election.newProclaimRequest,
    [
      { name: "leader", jsonName: "leader", property: "leader", kind: "message", type: "v3electionpb.LeaderKey" },
      { name: "value", jsonName: "value", property: "value", kind: "bytes" },
    ],
  ),
  "v3electionpb.ProclaimResponse": message(
    "v3electionpb.ProclaimResponse",
    election.decodeProclaimResponse, election.encodeProclaimResponse, election.newProclaimResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
    ],
  ),
  "v3electionpb.LeaderRequest": message(
    "v3electionpb.LeaderRequest",
    election.decodeLeaderRequest, election.encodeLeaderRequest, election.newLeaderRequest,
    [
      { name: "name", jsonName: "name", property: "name", kind: "bytes" },
    ],
  ),
  "v3electionpb.LeaderResponse": message(
    "v3electionpb.LeaderResponse",
    election.decodeLeaderResponse, election.encodeLeaderResponse, election.newLeaderResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
      { name: "kv", jsonName: "kv", property: "kv", kind: "message", type: "mvccpb.KeyValue" },
    ],
  ),
  "v3electionpb.ResignRequest": message(
    "v3electionpb.ResignRequest",
    election.decodeResignRequest, election.encodeResignRequest, election.newResignRequest,
    [
      { name: "leader", jsonName: "leader", property: "leader", kind: "message", type: "v3electionpb.LeaderKey" },
    ],
  ),
  "v3electionpb.ResignResponse": message(
    "v3electionpb.ResignResponse",
    election.decodeResignResponse, election.encodeResignResponse, election.newResignResponse,
    [
      { name: "header", jsonName: "header", property: "header", kind: "message", type: "etcdserverpb.ResponseHeader" },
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
