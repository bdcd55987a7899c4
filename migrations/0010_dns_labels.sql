-- A token's DNS label is now a hash, which is also its key in token_index. Existing tokens remain their own label,
-- because running clusters have that name in their peer URLs.
ALTER TABLE clusters ADD COLUMN is_token_label INTEGER CHECK (is_token_label = 1);
UPDATE clusters SET is_token_label = 1 WHERE kind = 'minted' AND gone_at IS NULL;
