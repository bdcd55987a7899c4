-- A registry that quorate 0.5 wrote and 0.6.0 took over, as printed by `sqlite3 registry.db .dump`. Do not update it.
-- The comments and the probe's padding are left out. The first two statements restore the file's header.
PRAGMA application_id=1903521650;
PRAGMA user_version=20;
PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE registry (
  id INTEGER PRIMARY KEY CHECK (id = 1),
  last_index INTEGER NOT NULL,
  saved_time INTEGER, system_time INTEGER, zone_settings TEXT) STRICT;
INSERT INTO registry VALUES(1,11,1798784765550,1798903718473,NULL);
CREATE TABLE probe (
  id INTEGER PRIMARY KEY CHECK (id = 1),
  padding BLOB NOT NULL
) STRICT;
INSERT INTO probe VALUES(1,X'');
CREATE TABLE clusters (
  created_index INTEGER PRIMARY KEY,
  token TEXT NOT NULL,
  kind TEXT NOT NULL CHECK (kind IN ('minted', 'custom')),
  size INTEGER NOT NULL CHECK (size >= 1),
  created_at INTEGER NOT NULL,
  expires_at INTEGER,
  domain_path TEXT,
  sealed_index INTEGER,
  gone_reason TEXT CHECK (gone_reason IN ('expired', 'deleted')),
  gone_at INTEGER,
  forget_at INTEGER, client_port INTEGER CHECK (client_port BETWEEN 1 AND 65535), label TEXT, created_by TEXT, owner_key_hash TEXT, refusals TEXT, signed TEXT, is_token_label INTEGER CHECK (is_token_label = 1), srv_name TEXT, created_from TEXT, idempotency_hash TEXT, parameters_hash TEXT, is_evicted INTEGER CHECK (is_evicted = 1), token_key TEXT,
  CHECK ((gone_reason IS NULL) = (gone_at IS NULL) AND (gone_at IS NULL) = (forget_at IS NULL))
) STRICT;
INSERT INTO clusters VALUES(2,'ab5729a5a3dc9f0af9646eaef88c4bdd','minted',3,1798784766060,1799389566060,NULL,NULL,NULL,NULL,NULL,NULL,'blue',NULL,'6e7d651c903534d2a631d464cab59b0bc6445d98a11e1b21c5cb105f8ba91d5c','[{"time":1798784766468,"name":"m1","address":"127.0.0.1","reason":"the name \"m1\" is taken by http://10.0.0.1:2380","advice":"give each member a unique --name","code":"name_taken"}]',NULL,NULL,NULL,'127.0.0.1','96d8793d462fdeff4bdd9f36d3e7f547','6b516b36d520d0a3',NULL,'5413a052656af6139b5fc787089367b8/');
INSERT INTO clusters VALUES(6,'08f639acc8e2c592926039af19d3e01c','minted',1,1798784766582,NULL,'com.example.etcd',7,NULL,NULL,NULL,4001,NULL,NULL,'c5c97d1d109b03accf7231af15f0274dfac42ce42221463232447530b5c148b1',NULL,NULL,NULL,'prod','127.0.0.1',NULL,NULL,NULL,'80f782a212cc411d82504c185bc08505/');
INSERT INTO clusters VALUES(8,'21794c3304d79e47f2d59a9203de3e74','minted',3,1798784766642,1799389566642,NULL,NULL,'deleted',1798784766695,1799389566695,NULL,NULL,NULL,'3ff4b66548e4a5c6e6ad4c75d857663cd8d92812ec93a6bf9d882bee862fb3e4',NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL,'1f132da4a99edad411c8f556695df1fc/');
INSERT INTO clusters VALUES(10,'discovery/my-cluster','custom',3,1798784766757,1799389566757,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'13618582bbbae1f66f87aa61b32b53caad7cbeb083c84ef81664c503e79ff44b',NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL,'discovery/my-cluster');
INSERT INTO clusters VALUES(11,'f044c71d1141c68ae810ab0a03ca491b17f48fd1bfff80fb','custom',3,1798784768378,1799389568378,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'{"registrations":[],"descriptor":{"key":"c788c5bd28ec8536a1c59a4db10800613c142e7c53488bf7ee0d08465a1c88c3","message":"{\"purpose\":\"descriptor\",\"size\":3,\"time\":1798784768358,\"foundUntil\":1798871168358,\"to\":{\"origin\":\"http://127.0.0.1:18487\",\"challenge\":\"new-e3b0c44298fc1c14\"},\"token\":\"f044c71d1141c68ae810ab0a03ca491b17f48fd1bfff80fb\"}","signature":"8ecaca949a6316d323f1c12dc93888a416c01efe96a390e19d7ab53b4ec1ff3b951db09edf20249e8240f79b8b23bb09f58522ef230e9c485efdfe512af6fe09"}}',NULL,NULL,'127.0.0.1',NULL,NULL,NULL,'fa928a66bed662d0978be3dbfc6174ec/');
CREATE TABLE IF NOT EXISTS "members" (
  created_index INTEGER NOT NULL,
  cluster INTEGER NOT NULL REFERENCES clusters (created_index) ON DELETE CASCADE,
  member_id TEXT NOT NULL,
  value TEXT NOT NULL,
  name TEXT NOT NULL,
  peer_urls TEXT NOT NULL,
  registered_at INTEGER NOT NULL,
  client TEXT NOT NULL,
  discovery_url TEXT,
  answered INTEGER NOT NULL CHECK (answered IN (0, 1)),
  protocol TEXT NOT NULL DEFAULT 'v2' CHECK (protocol IN ('v2', 'v3')),
  connection TEXT,
  UNIQUE (cluster, member_id)
) STRICT;
INSERT INTO members VALUES(3,2,'a1','m1=http://10.0.0.1:2380','m1','["http://10.0.0.1:2380"]',1798784766142,'127.0.0.1',NULL,0,'v2',NULL);
INSERT INTO members VALUES(7,6,'294963979c5e02d6','infra1=http://10.0.1.1:2380','infra1','["http://10.0.1.1:2380"]',1798784766582,'','http://127.0.0.1:18487/08f639acc8e2c592926039af19d3e01c',0,'v2',NULL);
CREATE TABLE IF NOT EXISTS "removed_members" (
  removed_index INTEGER NOT NULL,
  cluster INTEGER NOT NULL REFERENCES clusters (created_index) ON DELETE CASCADE,
  member_id TEXT NOT NULL,
  created_index INTEGER NOT NULL, client TEXT,
  UNIQUE (cluster, removed_index)
) STRICT;
INSERT INTO removed_members VALUES(5,2,'a2',4,'127.0.0.1');
CREATE TABLE activity (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
INSERT INTO activity VALUES('438','{"hour":499662,"counts":{"created":5,"refused":1,"completed":1},"bytes":31321}');
INSERT INTO activity VALUES('471','{"hour":499695,"counts":{},"bytes":31321}');
INSERT INTO activity VALUES('uptime','{"since":1798784765539,"outages":[[1798784765541,1798903718482]]}');
CREATE TABLE journal (
  since INTEGER NOT NULL,
  token TEXT NOT NULL,
  published TEXT,
  cluster INTEGER,
  domain TEXT,
  total_bytes INTEGER NOT NULL,
  PRIMARY KEY (since, token)
) STRICT;
CREATE TABLE footprints (
  network TEXT NOT NULL,
  cluster INTEGER NOT NULL,
  base_bytes INTEGER NOT NULL,
  extra_bytes INTEGER NOT NULL,
  protected_bytes INTEGER NOT NULL,
  permanent_tokens INTEGER NOT NULL,
  protected_until INTEGER NOT NULL,
  faults_until REAL,
  verdict TEXT,
  verdict_until REAL, down_until REAL,
  PRIMARY KEY (network, cluster)
) STRICT, WITHOUT ROWID;
INSERT INTO footprints VALUES('127.0.0.0/24',2,4012,185,0,0,0,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',6,1740,0,1740,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',8,456,0,0,0,0,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',10,3704,0,0,0,0,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',11,21224,0,21224,0,1798790168378,NULL,NULL,NULL,NULL);
CREATE INDEX clusters_by_expiry ON clusters (expires_at) WHERE expires_at IS NOT NULL AND gone_at IS NULL;
CREATE UNIQUE INDEX clusters_by_domain ON clusters (domain_path) WHERE domain_path IS NOT NULL;
CREATE INDEX clusters_by_forgetting ON clusters (forget_at) WHERE forget_at IS NOT NULL;
CREATE UNIQUE INDEX clusters_by_idempotency_hash ON clusters (idempotency_hash) WHERE idempotency_hash IS NOT NULL;
CREATE INDEX journal_by_token ON journal (token, since) WHERE token != '';
CREATE INDEX journal_by_cluster ON journal (cluster, since) WHERE cluster IS NOT NULL;
CREATE INDEX journal_by_domain ON journal (domain, since) WHERE domain IS NOT NULL;
CREATE UNIQUE INDEX clusters_by_token_key ON clusters (token_key);
COMMIT;
