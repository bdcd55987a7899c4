/**
 * The codes of `RefusedError` and `EnvironmentError`. They are listed here so that a misspelt code does not compile.
 * They are grouped by module, but a module may also use another module's codes. Pure.
 */
export type ErrorCode =
  | RejectionCode
  | ServiceCode
  | NodeCode
  | ClientCode
  | RaftCode
  | ToolCode
  | SharedCode;

/** The reasons for which the discovery service's rules reject a request. Each protocol maps them to its statuses. */
export type RejectionCode =
  // creating a token
  /** The client has reached `--rate-limit`, which also applies to signed messages. */
  | "too_many_requests"
  | "size_out_of_range"
  | "bad_member"
  | "bad_domain"
  | "bad_label"
  | "bad_srv_name"
  | "domain_not_allowed"
  | "domain_taken"
  | "idempotency_key_spent"
  | "idempotency_key_used"
  /** The custom token already exists with a different size, or is complete. */
  | "size_fixed"
  /** The token that the operator wants to restore is live. */
  | "token_exists"
  // any request for a token
  | "token_unknown"
  | "token_expired"
  /** A client deleted the token. */
  | "token_deleted"
  /** The request needs all members, but some have not registered. */
  | "not_complete"
  /** The registry has reached `--storage-limit`. */
  | "storage_full"
  /** A network has reached its limit of tokens, of proxies or of writes. */
  | "share_used"
  // a member's registration
  | "value_malformed"
  /**
   * The ID is already registered, either with a different value, or with the same value in a cluster that is complete.
   */
  | "member_exists"
  /** The founder was down when its token completed, and has to start from a static list. */
  | "founder_unstarted"
  | "less_protection"
  | "protection_mismatch"
  | "name_taken"
  | "url_taken"
  /** A loopback or unspecified address in a cluster of several machines. */
  | "loopback_url"
  /** Two machines use etcd's default peer URL, which gives them the same ID and value. */
  | "defaulted_url"
  | "discovery_url_mismatch"
  /** The members that have already registered use a different discovery protocol (v2 or v3). */
  | "protocol_mismatch"
  /** The first founder's peer URLs have other schemes. */
  | "scheme_mismatch"
  /** The token was waiting in a backup, so its cluster may have formed since. */
  | "token_paused"
  | "too_many_members"
  | "permanent_limit"
  // a member's deletion
  | "member_unknown"
  | "member_moved"
  | "sealed"
  | "too_many_removals"
  // access and administration
  /** The key is missing or wrong. */
  | "key_required"
  | "admin_disabled"
  | "bad_extension"
  | "bad_cursor"
  // a DNS token
  /** The request came through one of etcd's discovery protocols. */
  | "dns_only"
  | "not_editable"
  | "owner_key_exists"
  // a signed token
  /** The request came through one of etcd's discovery protocols. */
  | "signed_only"
  | "bad_signature"
  | "wrong_clock"
  | "window_ended"
  | "report_stale";

type ServiceCode =
  | "address_unknown"
  | "backup_damaged"
  | "backup_failed"
  | "backup_missing"
  | "job_failed"
  | "bad_parameter"
  | "copy_differs"
  | "copy_failed"
  | "key_unusable"
  | "record_damaged"
  | "registry_busy"
  | "registry_corrupt"
  | "registry_foreign"
  | "registry_full"
  | "registry_in_use"
  | "registry_missing"
  | "registry_newer"
  | "registry_not_a_database"
  | "registry_read_only"
  | "registry_rejected"
  | "registry_replaced"
  | "registry_uncertain"
  | "registry_unfinished"
  | "registry_unreachable"
  | "registry_unwritable"
  | "socket"
  | "source_in_use"
  | "stopping"
  | "store_denied"
  | "store_unreachable"
  | "target_in_use"
  | "target_not_empty";

type NodeCode =
  | "advertise_client_urls"
  | "advertise_mismatch"
  | "already_bootstrapped"
  | "auth_record"
  | "backend_behind"
  | "backend_closed"
  | "backend_damaged"
  | "backend_gone"
  | "backend_in_use"
  | "backend_missing"
  | "backend_read_only"
  | "backend_unwritable"
  | "bad_query"
  | "bbolt_damaged"
  | "cluster_unreachable"
  | "config_file"
  | "corrupt"
  | "data_damaged"
  | "data_dir"
  | "data_dir_in_use"
  | "data_dir_lock"
  | "no_address"
  | "database_behind"
  | "database_gone"
  | "database_invalid"
  | "database_unchecked"
  | "discovery_existing"
  | "disk_error"
  | "disk_full"
  | "flags"
  | "id_taken"
  | "incompatible"
  | "initial_cluster"
  | "join_denied"
  | "key_file"
  | "learner_not_ready"
  | "local_name"
  | "lock_lost"
  | "locked"
  | "log_file"
  | "log_gone"
  | "malformed_stream"
  | "members_differ"
  | "newer_database"
  | "no_bcrypt"
  | "no_database"
  | "not_a_flag"
  | "needs_agent"
  | "not_supported"
  | "peer_answer"
  | "proxy_cluster_file"
  | "revision_key"
  | "snap_crc"
  | "snap_open"
  | "snap_write"
  | "snapshot_hash"
  | "stale_survey"
  | "thread_failed"
  | "token_behind"
  | "token_unused"
  | "too_many_views"
  | "transfer_too_slow"
  | "two_logs"
  | "unavailable"
  | "unhealthy"
  | "v2_content"
  | "v2_snapshot"
  | "variable_bad"
  | "variable_shadowed"
  | "version_too_low"
  | "view_closed"
  | "view_too_old"
  | "view_failed"
  | "unknown_entry"
  | "wal_corrupt"
  | "wal_mismatch"
  | "wal_open"
  | "wal_write";

type ClientCode =
  | "bad_endpoint"
  | "bad_secret"
  | "cluster_full"
  | "discovery_auth"
  | "discovery_proxy"
  | "discovery_unreachable"
  | "duplicate_id"
  | "duplicate_name"
  | "incomplete"
  | "other_cluster"
  | "duplicate_url"
  | "founding_ended"
  | "member_removed"
  | "no_domain"
  | "no_status"
  | "not_a_service"
  | "refused_by_service"
  | "service_unavailable"
  | "size_bad"
  | "size_missing"
  | "srv_mixed"
  | "srv_without_self"
  | "token_url";

type RaftCode = "compacted" | "conf_change_refused" | "snapshot_out_of_date";

type ToolCode =
  | "benchmark_failed"
  | "cannot_form"
  | "cluster_unavailable"
  | "dir_used"
  | "file_not_understood"
  | "folder"
  | "folder_in_use"
  | "interrupted"
  | "no_leader"
  | "no_log"
  | "no_such_member"
  | "no_such_order"
  | "not_recovered"
  | "not_restarted"
  | "not_restored"
  | "rotation_incomplete"
  | "agent_failed"
  | "agent_missing"
  | "address_unreachable"
  | "agent_unreachable"
  | "peers_proxied"
  | "protection_unknown"
  | "attempt_superseded"
  | "not_running"
  | "program_missing"
  | "quoting"
  | "refused_order"
  | "removal_refused"
  | "timeout"
  | "certificate_rejected"
  | "wrong_address"
  | "wrong_state";

/** The codes of the modules that all programs share. */
type SharedCode =
  | "address_absent"
  | "authority_expired"
  | "certificate_not_issued"
  | "certificate_unreadable"
  | "certificate_unusable"
  | "certificate_unwritable"
  | "file_exists"
  | "file_unreadable"
  | "foreign_link"
  | "json"
  | "key_kind"
  | "key_unreadable"
  | "listen_failed"
  | "malformed_message"
  | "no_authority"
  | "not_ours"
  | "peer_unreachable"
  | "port_taken"
  | "revoked"
  | "srv_cluster_running"
  | "srv_lookup"
  | "unreachable"
  | "usage";
