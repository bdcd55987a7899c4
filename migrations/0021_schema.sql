-- The registry of the discovery service, in format 21.
--
-- A token is one JSON record, which src/discovery/rules/cluster.ts describes, so a new field needs no migration. To
-- change the tables, add the file 0023_NAME.sql. Format 22 has these same tables (see README.md).
--
-- A column named *_index holds the index of an event. Times are in milliseconds since 1970.

-- ---- the registry as a whole

CREATE TABLE registry (
  id INTEGER PRIMARY KEY CHECK (id = 1),
  -- The last event. It never decreases, even if all tokens are deleted. It starts at 1, so the first event is 2.
  last_index INTEGER NOT NULL,
  -- The last time that the service trusted. It reveals a system clock that jumped while the service was stopped.
  saved_time INTEGER,
  -- The system's time at the last write of saved_time. A long pause between two writes is an outage.
  system_time INTEGER,
  -- The hash of the DNS settings under which the journal was written. NULL while there is no journal.
  zone_settings TEXT
) STRICT;

INSERT INTO registry (id, last_index) VALUES (1, 1);

-- Health checks write here to find out whether the disk works. Nothing reads it.
CREATE TABLE probe (
  id INTEGER PRIMARY KEY CHECK (id = 1),
  padding BLOB NOT NULL
) STRICT;

INSERT INTO probe (id, padding) VALUES (1, x'');

-- The figures behind the overview and the status page: a fixed set of names, each with a JSON object.
CREATE TABLE activity (
  name TEXT PRIMARY KEY,
  value TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- ---- tokens

-- One row for each token or tombstone. The rows are in order of creation, so that new ones share the last pages.
-- `record` is the token. The other columns only serve to find and count it, and `toRow` in sqlite-rows.ts derives them.
CREATE TABLE tokens (
  created_index INTEGER PRIMARY KEY,
  token TEXT NOT NULL,

  -- Lookups.
  -- The hash in a generated token's DNS label, or a custom token itself, so that one index serves both HTTP and DNS.
  token_key TEXT NOT NULL UNIQUE,
  -- The domain that it owns, with the labels reversed (com.example), so that a domain's subdomains form one range.
  domain_path TEXT,
  idempotency_hash TEXT,
  expires_at INTEGER,
  -- When a tombstone is dropped.
  forget_at INTEGER,

  -- Searches.
  -- NULL for a tombstone.
  state TEXT CHECK (state IN ('waiting', 'complete')),
  -- 1 if the token cannot need the operator's attention.
  is_ordinary INTEGER NOT NULL,
  search_text TEXT NOT NULL,

  -- Counts. A start adds these up instead of reading every record.
  member_count INTEGER NOT NULL,
  -- These six are what the token counts for in the storage limit (Footprint in footprint.ts).
  network TEXT NOT NULL,
  base_bytes INTEGER NOT NULL,
  extra_bytes INTEGER NOT NULL,
  protected_bytes INTEGER NOT NULL,
  permanent_tokens INTEGER NOT NULL,
  protected_until INTEGER NOT NULL,
  -- How a signed token's health goes on if no further message arrives, as JSON (HealthCourse in usage.ts).
  health TEXT CHECK (health IS NULL OR json_valid(health)),

  -- It comes last, so that SQLite reaches the other columns without reading the overflow pages of a large record.
  record TEXT NOT NULL
) STRICT;

CREATE UNIQUE INDEX tokens_by_domain ON tokens (domain_path) WHERE domain_path IS NOT NULL;
CREATE UNIQUE INDEX tokens_by_idempotency_hash ON tokens (idempotency_hash) WHERE idempotency_hash IS NOT NULL;
CREATE INDEX tokens_by_expiry ON tokens (expires_at) WHERE expires_at IS NOT NULL;
CREATE INDEX tokens_by_forgetting ON tokens (forget_at) WHERE forget_at IS NOT NULL;
CREATE INDEX tokens_with_health ON tokens (created_index, health) WHERE health IS NOT NULL;
-- Eviction finds a network's oldest tokens here. With the further columns, a start needs to read only this index.
CREATE INDEX tokens_by_network ON tokens (
  network, created_index, protected_until, base_bytes, extra_bytes, protected_bytes, permanent_tokens, state, member_count
);

-- ---- zone transfers

-- What DNS published before each recent change, for incremental zone transfers. It is empty without secondaries.
CREATE TABLE journal (
  -- The registry's index before the batch that made the change.
  since INTEGER NOT NULL,
  -- Every batch also has a row with an empty token, which records that `since` was once the zones' serial.
  token TEXT NOT NULL,
  -- The token's PublishedCluster as JSON, with its created_index and domain. NULL for a new token.
  published TEXT,
  cluster INTEGER,
  domain TEXT,
  -- The bytes of this row and of all earlier ones, including those that have been dropped.
  total_bytes INTEGER NOT NULL,
  PRIMARY KEY (since, token)
) STRICT;

CREATE INDEX journal_by_token ON journal (token, since) WHERE token != '';
CREATE INDEX journal_by_cluster ON journal (cluster, since) WHERE cluster IS NOT NULL;
CREATE INDEX journal_by_domain ON journal (domain, since) WHERE domain IS NOT NULL;
