/** The status of each rejection in both protocols: the name of a v2 error (http/responses.ts), and a gRPC code. Pure. */

import { Code } from "#etcd-api/proto/rpc-error.ts";
import type { ErrorCode, RejectionCode } from "#lib/error-codes.ts";

const STATUSES = {
  size_out_of_range: ["invalidField", Code.invalidArgument],
  bad_member: ["invalidField", Code.invalidArgument],
  bad_label: ["invalidField", Code.invalidArgument],
  bad_srv_name: ["invalidField", Code.invalidArgument],
  bad_domain: ["invalidField", Code.invalidArgument],
  domain_not_allowed: ["readOnly", Code.permissionDenied],
  domain_taken: ["conflict", Code.alreadyExists],
  idempotency_key_spent: ["deleted", Code.notFound],
  idempotency_key_used: ["otherParameters", Code.alreadyExists],
  size_fixed: ["readOnly", Code.failedPrecondition],
  token_exists: ["conflict", Code.alreadyExists],
  token_unknown: ["keyNotFound", Code.notFound],
  token_expired: ["keyNotFound", Code.notFound],
  token_deleted: ["keyNotFound", Code.notFound],
  not_complete: ["conflict", Code.failedPrecondition],
  value_malformed: ["invalidField", Code.invalidArgument],
  member_exists: ["alreadyExists", Code.alreadyExists],
  founder_unstarted: ["readOnly", Code.failedPrecondition],
  less_protection: ["invalidField", Code.failedPrecondition],
  protection_mismatch: ["invalidField", Code.failedPrecondition],
  name_taken: ["invalidField", Code.failedPrecondition],
  url_taken: ["invalidField", Code.failedPrecondition],
  loopback_url: ["invalidField", Code.failedPrecondition],
  defaulted_url: ["invalidField", Code.failedPrecondition],
  discovery_url_mismatch: ["invalidField", Code.failedPrecondition],
  protocol_mismatch: ["invalidField", Code.failedPrecondition],
  too_many_members: ["readOnly", Code.resourceExhausted],
  permanent_limit: ["readOnly", Code.resourceExhausted],
  too_many_requests: ["tooManyRequests", Code.resourceExhausted],
  storage_full: ["tooManyRequests", Code.resourceExhausted],
  share_used: ["tooManyRequests", Code.resourceExhausted],
  member_unknown: ["keyNotFound", Code.notFound],
  sealed: ["readOnly", Code.failedPrecondition],
  waited_for: ["readOnly", Code.failedPrecondition],
  too_many_removals: ["readOnly", Code.failedPrecondition],
  dns_only: ["readOnly", Code.failedPrecondition],
  not_editable: ["readOnly", Code.failedPrecondition],
  owner_key_exists: ["conflict", Code.alreadyExists],
  signed_only: ["readOnly", Code.permissionDenied],
  bad_signature: ["readOnly", Code.permissionDenied],
  wrong_clock: ["invalidField", Code.invalidArgument],
  window_ended: ["readOnly", Code.failedPrecondition],
  report_stale: ["conflict", Code.failedPrecondition],
  key_required: ["unauthorized", Code.permissionDenied],
  admin_disabled: ["readOnly", Code.permissionDenied],
  bad_cursor: ["invalidField", Code.invalidArgument],
  bad_extension: ["invalidField", Code.invalidArgument],
} as const satisfies Record<RejectionCode, readonly [string, Code]>;

/** Error codes that the rules do not define have no entry. */
export const REJECTION_STATUSES: Readonly<Partial<Record<ErrorCode, (typeof STATUSES)[RejectionCode]>>> =
  STATUSES;
