-- The addresses that pay for a token and for the record of a deleted member. Older rows count only towards the total.
ALTER TABLE clusters ADD COLUMN created_from TEXT;
ALTER TABLE removed_members ADD COLUMN client TEXT;
