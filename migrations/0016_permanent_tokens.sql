-- A token with declared members no longer expires, because members that booted from DNS have its names in their peer
-- URLs. Until now, a declared member kept the token's creation time as its own, even after it had registered.
UPDATE clusters SET expires_at = NULL
WHERE kind = 'minted'
  AND gone_at IS NULL
  AND EXISTS (SELECT 1 FROM members WHERE cluster = clusters.created_index AND registered_at = clusters.created_at);
