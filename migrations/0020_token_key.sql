-- Replaces the table token_index, which quorate 0.5 filled some time after a token's creation, with an ordinary index.

-- A token that was created again used to leave its old tombstone behind. From now on, each token has one row.
DELETE FROM clusters
WHERE kind = 'custom' AND gone_at IS NOT NULL AND created_index NOT IN (SELECT cluster FROM token_index);
DELETE FROM footprints WHERE cluster NOT IN (SELECT created_index FROM clusters);

DROP TABLE token_index;
ALTER TABLE registry DROP COLUMN indexed_until;

-- The hash in a generated token's DNS label, or a custom token itself, so that one index serves both HTTP and DNS.
-- It is never NULL. migrations.ts defines the function token_to_key.
ALTER TABLE clusters ADD COLUMN token_key TEXT;
UPDATE clusters SET token_key = token_to_key(token);
CREATE UNIQUE INDEX clusters_by_token_key ON clusters (token_key);
