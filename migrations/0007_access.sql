ALTER TABLE clusters ADD COLUMN label TEXT;
-- The name of the --new-key key that created the token.
ALTER TABLE clusters ADD COLUMN created_by TEXT;
-- SHA-256 of the owner key, in hex.
ALTER TABLE clusters ADD COLUMN owner_key_hash TEXT;
-- A JSON array of the last refused registrations.
ALTER TABLE clusters ADD COLUMN refusals TEXT;
