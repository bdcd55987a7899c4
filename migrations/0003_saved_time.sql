-- The last time that the service trusted. It reveals a system clock that jumped while the service was stopped.
ALTER TABLE registry ADD COLUMN saved_time INTEGER;
UPDATE registry SET saved_time = (SELECT created_at FROM clusters ORDER BY created_index DESC LIMIT 1);
