-- The running cluster's last report, as JSON, and the size that `quorate token resize` set.
ALTER TABLE clusters ADD COLUMN report TEXT;
ALTER TABLE clusters ADD COLUMN wanted_size INTEGER;
-- The public key with which a founder can prove the first report.
ALTER TABLE members ADD COLUMN founder_key TEXT;
