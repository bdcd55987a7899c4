-- The messages of a signed token, as JSON. Its kind is 'custom', because a client chose its name and can use it again.
ALTER TABLE clusters ADD COLUMN signed TEXT;
ALTER TABLE clusters DROP COLUMN report;
ALTER TABLE clusters DROP COLUMN wanted_size;
ALTER TABLE members DROP COLUMN founder_key;
