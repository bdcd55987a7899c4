-- What DNS published before each recent change, for incremental zone transfers. It is empty without secondaries.
CREATE TABLE journal (
  -- The registry's index before the batch that made the change.
  since INTEGER NOT NULL,
  -- Every batch also has a row with an empty token, which records that `since` was once the zones' serial.
  token TEXT NOT NULL,
  -- The token's PublishedCluster as JSON, with its cluster's creation index and domain. NULL for a new token.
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

-- The hash of the DNS settings under which the journal was written. NULL while there is no journal.
ALTER TABLE registry ADD COLUMN zone_settings TEXT;
