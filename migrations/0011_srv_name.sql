-- The suffix of the cluster's SRV names, for --discovery-srv-name. NULL means none.
ALTER TABLE clusters ADD COLUMN srv_name TEXT;
