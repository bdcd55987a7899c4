-- The port in the cluster's _etcd-client SRV records. NULL means the value of --dns-client-port.
ALTER TABLE clusters ADD COLUMN client_port INTEGER CHECK (client_port BETWEEN 1 AND 65535);
