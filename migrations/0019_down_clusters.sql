-- Until when a cluster is down. It is NULL unless the cluster has a health. The next start fills the table again.
DELETE FROM footprints;
ALTER TABLE footprints ADD COLUMN down_until REAL;
