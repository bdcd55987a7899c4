-- The hashes of the Idempotency-Key that created a token, and of that request's parameters. A tombstone keeps the first.
ALTER TABLE clusters ADD COLUMN idempotency_hash TEXT;
ALTER TABLE clusters ADD COLUMN parameters_hash TEXT;
CREATE UNIQUE INDEX clusters_by_idempotency_hash ON clusters (idempotency_hash) WHERE idempotency_hash IS NOT NULL;
