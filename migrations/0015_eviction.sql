-- Set in the tombstone of a token that was deleted to make room. Its gone_reason is 'expired'.
ALTER TABLE clusters ADD COLUMN is_evicted INTEGER CHECK (is_evicted = 1);
