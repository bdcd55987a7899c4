-- The registry of the discovery service, in format 19, which is the format of quorate 0.5.
--
-- Only a new registry runs this file. To change the schema, add a file with the next number, such as 0021_NAME.sql.
-- The order of the columns is part of the format, because rows are inserted by position.
--
-- A column named *_index holds the index of an event. Times are in milliseconds since 1970. A column named `cluster`
-- holds the created_index of a row in `clusters`.

-- ---- the registry as a whole

CREATE TABLE registry (
  id INTEGER PRIMARY KEY CHECK (id = 1),
  -- The last event. It never decreases, even if all tokens are deleted. It starts at 1, so the first event is 2.
  last_index INTEGER NOT NULL,
  -- The minted tokens up to this event are in token_index. A start reads the later ones from `clusters`.
  indexed_until INTEGER NOT NULL,
  -- The last time that the service trusted. It reveals a system clock that jumped while the service was stopped.
  saved_time INTEGER,
  -- The system's time at the last write of saved_time. A long pause between two writes is an outage.
  system_time INTEGER,
  -- The hash of the DNS settings under which the journal was written. NULL while there is no journal.
  zone_settings TEXT
) STRICT;

INSERT INTO registry (id, last_index, indexed_until) VALUES (1, 1, 0);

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
CREATE TABLE clusters (
  created_index INTEGER PRIMARY KEY,
  token TEXT NOT NULL,
  -- A minted token comes from /new. A signed token is 'custom', because a client chose its name and can use it again.
  kind TEXT NOT NULL CHECK (kind IN ('minted', 'custom')),
  size INTEGER NOT NULL CHECK (size >= 1),
  created_at INTEGER NOT NULL,
  -- NULL if the token does not expire.
  expires_at INTEGER,
  -- The domain that it owns, with the labels reversed (com.example), so that a domain's subdomains form one range.
  domain_path TEXT,
  -- The event that completed the cluster. NULL while it waits for members.
  sealed_index INTEGER,
  -- A row with these three is a tombstone. It has no members, and is dropped at forget_at.
  gone_reason TEXT CHECK (gone_reason IN ('expired', 'deleted')),
  gone_at INTEGER,
  forget_at INTEGER,
  -- The port in the cluster's _etcd-client SRV records. NULL means the value of --dns-client-port.
  client_port INTEGER CHECK (client_port BETWEEN 1 AND 65535),
  -- The name that the creator gave the cluster. It is not a DNS label.
  label TEXT,
  -- The name of the --new-key key that created the token.
  created_by TEXT,
  -- The SHA-256 of the owner key, in hex.
  owner_key_hash TEXT,
  -- A JSON array of the last rejected registrations.
  refusals TEXT,
  -- The messages of a signed token, as JSON. NULL for any other token.
  signed TEXT,
  -- Never written. In a registry that quorate 0.5 converted, it marks a token whose DNS name is the token itself. Such a
  -- registry is rejected until that token is deleted.
  is_token_label INTEGER CHECK (is_token_label = 1),
  -- The suffix of the cluster's SRV names, for --discovery-srv-name.
  srv_name TEXT,
  -- The address that created the token. The token's storage counts for that address's network.
  created_from TEXT,
  -- The hashes of the Idempotency-Key that created the token, and of that request's parameters.
  idempotency_hash TEXT,
  parameters_hash TEXT,
  -- Set in the tombstone of a token that was deleted to make room. Its gone_reason is 'expired'.
  is_evicted INTEGER CHECK (is_evicted = 1),
  CHECK ((gone_reason IS NULL) = (gone_at IS NULL) AND (gone_at IS NULL) = (forget_at IS NULL))
) STRICT;

CREATE INDEX clusters_by_expiry ON clusters (expires_at) WHERE expires_at IS NOT NULL AND gone_at IS NULL;
CREATE INDEX clusters_by_forgetting ON clusters (forget_at) WHERE forget_at IS NOT NULL;
CREATE UNIQUE INDEX clusters_by_domain ON clusters (domain_path) WHERE domain_path IS NOT NULL;
CREATE UNIQUE INDEX clusters_by_idempotency_hash ON clusters (idempotency_hash) WHERE idempotency_hash IS NOT NULL;

-- Finds a token's row. Minted tokens are random, so each would dirty a page of its own if it were entered at its
-- creation. They are therefore entered later, many at a time and in order. Format 20 drops this table.
CREATE TABLE token_index (
  -- The hash in a generated token's DNS label, or a custom token itself.
  token TEXT PRIMARY KEY,
  cluster INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- ---- members

-- The voters and proxies of each cluster.
CREATE TABLE members (
  -- Gives the member its rank. It is unique only within a cluster, because in etcd each token counts its own indexes,
  -- and a copy from there must keep them for the members that are waiting.
  created_index INTEGER NOT NULL,
  cluster INTEGER NOT NULL REFERENCES clusters (created_index) ON DELETE CASCADE,
  member_id TEXT NOT NULL,
  -- The registered text, NAME=URL[,NAME=URL...].
  value TEXT NOT NULL,
  name TEXT NOT NULL,
  -- A JSON array of strings.
  peer_urls TEXT NOT NULL,
  registered_at INTEGER NOT NULL,
  -- The address that registered the member. Empty if the member is only listed, as in a DNS token.
  client TEXT NOT NULL,
  -- The discovery URL that a v2 member was started with, if it could be derived from the member's ID.
  discovery_url TEXT,
  -- 0 while the member cannot have started, which lets it register again.
  answered INTEGER NOT NULL CHECK (answered IN (0, 1)),
  -- 'v2' is --discovery, and 'v3' is --discovery-token. They compute IDs differently, so a cluster uses only one.
  protocol TEXT NOT NULL DEFAULT 'v2' CHECK (protocol IN ('v2', 'v3')),
  -- A load balancer's name for the client connection that carried the registration. NULL if the request had none.
  connection TEXT,
  UNIQUE (cluster, member_id)
) STRICT;

-- The members that were deleted before their cluster was complete. Clients that have seen one must reread the token.
CREATE TABLE removed_members (
  removed_index INTEGER NOT NULL,
  cluster INTEGER NOT NULL REFERENCES clusters (created_index) ON DELETE CASCADE,
  member_id TEXT NOT NULL,
  created_index INTEGER NOT NULL,
  -- The address that deleted the member.
  client TEXT,
  UNIQUE (cluster, removed_index)
) STRICT;

-- ---- zone transfers

-- What DNS published before each recent change, for incremental zone transfers. It is empty without secondaries.
CREATE TABLE journal (
  -- The registry's index before the batch that made the change.
  since INTEGER NOT NULL,
  -- Every batch also has a row with an empty token, which records that `since` was once the zones' serial.
  token TEXT NOT NULL,
  -- The token's PublishedCluster as JSON, with its cluster and domain. NULL for a new token.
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

-- ---- the storage limit

-- What each row of `clusters` counts for in the storage limit (footprint.ts), and the health of its cluster. A start adds
-- these up instead of reading every token, and eviction finds a network's oldest tokens here. If a migration empties
-- this table, the next start fills it again.
CREATE TABLE footprints (
  network TEXT NOT NULL,
  cluster INTEGER NOT NULL,
  base_bytes INTEGER NOT NULL,
  extra_bytes INTEGER NOT NULL,
  protected_bytes INTEGER NOT NULL,
  permanent_tokens INTEGER NOT NULL,
  protected_until INTEGER NOT NULL,
  -- These four say how the cluster's health changes if no further message arrives (HealthCourse in usage.ts). They are
  -- NULL unless the cluster has a health.
  faults_until REAL,
  verdict TEXT,
  verdict_until REAL,
  down_until REAL,
  PRIMARY KEY (network, cluster)
) STRICT, WITHOUT ROWID;
