-- In etcd, each token counts its own indexes. A copy must keep them, because waiting members continue from the last
-- index that they saw. The index of a member is therefore unique only within its cluster.

CREATE TABLE new_members (
  created_index INTEGER NOT NULL,
  cluster INTEGER NOT NULL REFERENCES clusters (created_index) ON DELETE CASCADE,
  member_id TEXT NOT NULL,
  value TEXT NOT NULL,
  name TEXT NOT NULL,
  -- A JSON array of strings.
  peer_urls TEXT NOT NULL,
  registered_at INTEGER NOT NULL,
  client TEXT NOT NULL,
  discovery_url TEXT,
  answered INTEGER NOT NULL CHECK (answered IN (0, 1)),
  protocol TEXT NOT NULL DEFAULT 'v2' CHECK (protocol IN ('v2', 'v3')),
  connection TEXT,
  UNIQUE (cluster, member_id)
) STRICT;

INSERT INTO new_members SELECT * FROM members ORDER BY created_index;
DROP TABLE members;
ALTER TABLE new_members RENAME TO members;

CREATE TABLE new_removed_members (
  removed_index INTEGER NOT NULL,
  cluster INTEGER NOT NULL REFERENCES clusters (created_index) ON DELETE CASCADE,
  member_id TEXT NOT NULL,
  created_index INTEGER NOT NULL,
  UNIQUE (cluster, removed_index)
) STRICT;

INSERT INTO new_removed_members SELECT * FROM removed_members ORDER BY removed_index;
DROP TABLE removed_members;
ALTER TABLE new_removed_members RENAME TO removed_members;
