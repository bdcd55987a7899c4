-- A registry that quorate 0.5.0 wrote. README.md describes it.
PRAGMA application_id=1903521650;
PRAGMA user_version=19;
PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE registry (
  id INTEGER PRIMARY KEY CHECK (id = 1),
  last_index INTEGER NOT NULL,
  indexed_until INTEGER NOT NULL
, saved_time INTEGER, system_time INTEGER, zone_settings TEXT) STRICT;
INSERT INTO registry VALUES(1,49,0,1796083200020,1796083200020,NULL);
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
  forget_at INTEGER, client_port INTEGER CHECK (client_port BETWEEN 1 AND 65535), label TEXT, created_by TEXT, owner_key_hash TEXT, refusals TEXT, signed TEXT, is_token_label INTEGER CHECK (is_token_label = 1), srv_name TEXT, created_from TEXT, idempotency_hash TEXT, parameters_hash TEXT, is_evicted INTEGER CHECK (is_evicted = 1),
  CHECK ((gone_reason IS NULL) = (gone_at IS NULL) AND (gone_at IS NULL) = (forget_at IS NULL))
) STRICT;
INSERT INTO clusters VALUES(2,'old/expired','custom',1,1796083200020,1796083230020,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(3,'712c1147088c01aa2af7e5af0e7353a2','minted',3,1796083200030,NULL,NULL,6,NULL,NULL,NULL,NULL,'0.5-declared',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(7,'f4d295b710583a0b240c74a16ba2aa7b','minted',3,1796083200040,NULL,NULL,10,NULL,NULL,NULL,NULL,'0.5-edited',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(11,'ad82ccb171ecc7df01448055c9177fee','minted',2,1796083200050,NULL,'com.example.old',13,NULL,NULL,NULL,4001,'0.5-domain',NULL,NULL,NULL,NULL,NULL,'blue','127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(14,'ec5a366690acb7fc337bc2154309a296','minted',4,1796083200060,NULL,NULL,18,NULL,NULL,NULL,NULL,'0.5-odd-names',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(19,'e45a7f61825dce5cc3fd6d55ea57026d','minted',2,1796083200070,NULL,NULL,21,NULL,NULL,NULL,NULL,'0.5-same-name',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(22,'7534f5c9cafe78b262a26798eb2c3c0d','minted',2,1796083200080,NULL,NULL,24,NULL,NULL,NULL,NULL,'0.5-mixed-schemes',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(25,'572c0b08fc888142382f6017f8d59651','minted',2,1796083200100,NULL,NULL,27,NULL,NULL,NULL,NULL,'0.5-proxies',NULL,NULL,'[{"time":1796083200120,"name":"bad","address":"127.0.0.1","reason":"peer URL \"nonsense\" is not a URL: expected http:// or https://, a host, and a port, such as \"http://10.0.1.10:2380\"","code":"value_malformed"}]',NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(29,'50435e945d6639a18bbf26da49121ae9','minted',3,1796083200130,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'0.5-partly-declared',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(32,'85d6b4c5e8c680d873f19c472256d161','minted',2,1796083200140,NULL,NULL,34,NULL,NULL,NULL,NULL,'0.5-partly-registered',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(35,'ebebc16e5deeb3622d59f8af37363cc6','minted',2,1796083200170,NULL,NULL,37,NULL,NULL,NULL,NULL,'0.5-filled-up',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(38,'fa44c15d75bbc4267aa286fa48d6ef1f','minted',1,1796083200190,NULL,NULL,39,NULL,NULL,NULL,NULL,'0.5-idempotent',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1','3ff5e4d5f420aeee32a1ad1b75fb5fb2','efae9e294eeb80eb',NULL);
INSERT INTO clusters VALUES(40,'e695b38704fd225deb57ab0f15cc2eae','minted',2,1796083200200,NULL,NULL,42,NULL,NULL,NULL,NULL,'0.5-inherited-declared',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(43,'4220aca0a8eb427aabc0bccb9cc4efd5','minted',2,1796083200210,1796688000210,NULL,NULL,NULL,NULL,NULL,NULL,'0.5-inherited-open',NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(45,'old/deleted','custom',1,1796083200230,1796688000230,NULL,NULL,'deleted',1796083200240,1796688000240,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(47,'old/again','custom',1,1796083200250,1796688000250,NULL,NULL,'deleted',1796083200260,1796688000260,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
INSERT INTO clusters VALUES(49,'old/again','custom',2,1796083200270,1796688000270,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'127.0.0.1',NULL,NULL,NULL);
CREATE TABLE token_index (
  token TEXT PRIMARY KEY,
  cluster INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
INSERT INTO token_index VALUES('old/again',49);
INSERT INTO token_index VALUES('old/deleted',45);
INSERT INTO token_index VALUES('old/expired',2);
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
INSERT INTO members VALUES(4,3,'fcdb3c488a7bd78f','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200030,'','http://127.0.0.1:8087/712c1147088c01aa2af7e5af0e7353a2',0,'v2',NULL);
INSERT INTO members VALUES(5,3,'25ad41b36700a669','infra1=http://10.0.1.11:2380','infra1','["http://10.0.1.11:2380"]',1796083200030,'','http://127.0.0.1:8087/712c1147088c01aa2af7e5af0e7353a2',0,'v2',NULL);
INSERT INTO members VALUES(6,3,'fbde11baa935c2ae','infra2=http://10.0.1.12:2380','infra2','["http://10.0.1.12:2380"]',1796083200030,'','http://127.0.0.1:8087/712c1147088c01aa2af7e5af0e7353a2',0,'v2',NULL);
INSERT INTO members VALUES(8,7,'de7f4c8328185517','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200040,'','http://127.0.0.1:8087/f4d295b710583a0b240c74a16ba2aa7b',0,'v2',NULL);
INSERT INTO members VALUES(9,7,'98d9b56c911e3e7a','infra1=http://10.0.1.11:2380','infra1','["http://10.0.1.11:2380"]',1796083200040,'','http://127.0.0.1:8087/f4d295b710583a0b240c74a16ba2aa7b',0,'v2',NULL);
INSERT INTO members VALUES(10,7,'60c73da9f9aac04b','infra2=http://10.0.1.12:2380','infra2','["http://10.0.1.12:2380"]',1796083200040,'','http://127.0.0.1:8087/f4d295b710583a0b240c74a16ba2aa7b',0,'v2',NULL);
INSERT INTO members VALUES(12,11,'1d8f0af0e2c2982c','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200050,'','http://127.0.0.1:8087/ad82ccb171ecc7df01448055c9177fee',0,'v2',NULL);
INSERT INTO members VALUES(13,11,'9cf0cc3e8bc18259','Infra1=http://10.0.1.11:2380','Infra1','["http://10.0.1.11:2380"]',1796083200050,'','http://127.0.0.1:8087/ad82ccb171ecc7df01448055c9177fee',0,'v2',NULL);
INSERT INTO members VALUES(15,14,'3f12c14f26a94f8d','node_1.example=https://10.0.1.10:2380','node_1.example','["https://10.0.1.10:2380"]',1796083200060,'','http://127.0.0.1:8087/ec5a366690acb7fc337bc2154309a296',0,'v2',NULL);
INSERT INTO members VALUES(16,14,'de32c688c67aff7b','Upper=https://[fd00::1]:2380','Upper','["https://[fd00::1]:2380"]',1796083200060,'','http://127.0.0.1:8087/ec5a366690acb7fc337bc2154309a296',0,'v2',NULL);
INSERT INTO members VALUES(17,14,'586101a457411efa','名前=https://10.0.1.12:7001','名前','["https://10.0.1.12:7001"]',1796083200060,'','http://127.0.0.1:8087/ec5a366690acb7fc337bc2154309a296',0,'v2',NULL);
INSERT INTO members VALUES(18,14,'bfa4b74aa57cfae3','named=https://etcd.example.net:2380','named','["https://etcd.example.net:2380"]',1796083200060,'','http://127.0.0.1:8087/ec5a366690acb7fc337bc2154309a296',0,'v2',NULL);
INSERT INTO members VALUES(20,19,'c72f4843f6610487','twin=http://10.0.1.10:2380','twin','["http://10.0.1.10:2380"]',1796083200070,'','http://127.0.0.1:8087/e45a7f61825dce5cc3fd6d55ea57026d',0,'v2',NULL);
INSERT INTO members VALUES(21,19,'add5d36a16886003','TWIN=http://10.0.1.11:2380','TWIN','["http://10.0.1.11:2380"]',1796083200070,'','http://127.0.0.1:8087/e45a7f61825dce5cc3fd6d55ea57026d',0,'v2',NULL);
INSERT INTO members VALUES(23,22,'3dc9abc4b4baec56','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200080,'','http://127.0.0.1:8087/7534f5c9cafe78b262a26798eb2c3c0d',0,'v2',NULL);
INSERT INTO members VALUES(24,22,'f135312844c0f853','infra1=https://10.0.1.11:2380','infra1','["https://10.0.1.11:2380"]',1796083200080,'','http://127.0.0.1:8087/7534f5c9cafe78b262a26798eb2c3c0d',0,'v2',NULL);
INSERT INTO members VALUES(26,25,'4744a859d0f2bf23','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200100,'','http://127.0.0.1:8087/572c0b08fc888142382f6017f8d59651',0,'v2',NULL);
INSERT INTO members VALUES(27,25,'1e406ccd1c3f5c99','infra1=http://10.0.1.11:2380','infra1','["http://10.0.1.11:2380"]',1796083200100,'','http://127.0.0.1:8087/572c0b08fc888142382f6017f8d59651',0,'v2',NULL);
INSERT INTO members VALUES(28,25,'f1','proxy=http://10.0.1.20:2380','proxy','["http://10.0.1.20:2380"]',1796083200110,'127.0.0.1',NULL,1,'v2',NULL);
INSERT INTO members VALUES(30,29,'cc01bad3d1a2e5ff','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200130,'','http://127.0.0.1:8087/50435e945d6639a18bbf26da49121ae9',0,'v2',NULL);
INSERT INTO members VALUES(31,29,'62f57ca80b48a884','infra1=http://10.0.1.11:2380','infra1','["http://10.0.1.11:2380"]',1796083200130,'','http://127.0.0.1:8087/50435e945d6639a18bbf26da49121ae9',0,'v2',NULL);
INSERT INTO members VALUES(33,32,'88ec63a48029c037','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200160,'127.0.0.1','http://127.0.0.1:8087/85d6b4c5e8c680d873f19c472256d161',0,'v2',NULL);
INSERT INTO members VALUES(34,32,'dee927c99a18cee1','infra1=http://10.0.1.11:2380','infra1','["http://10.0.1.11:2380"]',1796083200140,'','http://127.0.0.1:8087/85d6b4c5e8c680d873f19c472256d161',0,'v2',NULL);
INSERT INTO members VALUES(36,35,'2bcadff1717d7354','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200170,'','http://127.0.0.1:8087/ebebc16e5deeb3622d59f8af37363cc6',0,'v2',NULL);
INSERT INTO members VALUES(37,35,'a1','infra1=http://10.0.1.11:2380,infra1=http://10.0.2.11:2380','infra1','["http://10.0.1.11:2380","http://10.0.2.11:2380"]',1796083200180,'127.0.0.1',NULL,0,'v2',NULL);
INSERT INTO members VALUES(39,38,'a7918296c40af04c','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200190,'','http://127.0.0.1:8087/fa44c15d75bbc4267aa286fa48d6ef1f',0,'v2',NULL);
INSERT INTO members VALUES(41,40,'a5783839adc00588','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200200,'','http://127.0.0.1:8087/e695b38704fd225deb57ab0f15cc2eae',0,'v2',NULL);
INSERT INTO members VALUES(42,40,'11fcf6448e0342c1','infra1=http://10.0.1.11:2380','infra1','["http://10.0.1.11:2380"]',1796083200200,'','http://127.0.0.1:8087/e695b38704fd225deb57ab0f15cc2eae',0,'v2',NULL);
INSERT INTO members VALUES(44,43,'a0','infra0=http://10.0.1.10:2380','infra0','["http://10.0.1.10:2380"]',1796083200220,'127.0.0.1',NULL,0,'v2',NULL);
CREATE TABLE IF NOT EXISTS "removed_members" (
  removed_index INTEGER NOT NULL,
  cluster INTEGER NOT NULL REFERENCES clusters (created_index) ON DELETE CASCADE,
  member_id TEXT NOT NULL,
  created_index INTEGER NOT NULL, client TEXT,
  UNIQUE (cluster, removed_index)
) STRICT;
CREATE TABLE activity (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
INSERT INTO activity VALUES('432','{"hour":498912,"counts":{"0":1,"created":17,"completed":11,"refused":2},"bytes":45545}');
INSERT INTO activity VALUES('uptime','{"since":1796083200010,"outages":[]}');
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
INSERT INTO footprints VALUES('127.0.0.0/24',2,1620,0,0,0,0,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',3,3764,0,3764,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',7,3762,0,3762,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',11,2772,0,2772,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',14,4789,0,4789,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',19,2741,0,2741,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',22,2745,0,2745,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',25,2739,510,3249,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',29,3771,0,3771,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',32,2749,0,2749,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',35,2741,0,2741,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',38,1974,0,1974,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',40,2750,0,2750,1,9007199254740991,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',43,2746,0,0,0,0,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',45,372,0,0,0,0,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',47,364,0,0,0,0,NULL,NULL,NULL,NULL);
INSERT INTO footprints VALUES('127.0.0.0/24',49,2636,0,0,0,0,NULL,NULL,NULL,NULL);
CREATE INDEX clusters_by_expiry ON clusters (expires_at) WHERE expires_at IS NOT NULL AND gone_at IS NULL;
CREATE UNIQUE INDEX clusters_by_domain ON clusters (domain_path) WHERE domain_path IS NOT NULL;
CREATE INDEX clusters_by_forgetting ON clusters (forget_at) WHERE forget_at IS NOT NULL;
CREATE UNIQUE INDEX clusters_by_idempotency_hash ON clusters (idempotency_hash) WHERE idempotency_hash IS NOT NULL;
CREATE INDEX journal_by_token ON journal (token, since) WHERE token != '';
CREATE INDEX journal_by_cluster ON journal (cluster, since) WHERE cluster IS NOT NULL;
CREATE INDEX journal_by_domain ON journal (domain, since) WHERE domain IS NOT NULL;
COMMIT;
