-- What each row of clusters counts for in the storage limit, and the health of its cluster. A start adds these up instead
-- of reading every token, and eviction finds a network's oldest tokens here. The first start adds the existing rows.
CREATE TABLE footprints (
  network TEXT NOT NULL,
  cluster INTEGER NOT NULL,
  base_bytes INTEGER NOT NULL,
  extra_bytes INTEGER NOT NULL,
  protected_bytes INTEGER NOT NULL,
  permanent_tokens INTEGER NOT NULL,
  protected_until INTEGER NOT NULL,
  -- These three are NULL unless the cluster has a health. It is degraded until faults_until, then has its verdict until
  -- verdict_until, and is silent after that.
  faults_until REAL,
  verdict TEXT,
  verdict_until REAL,
  PRIMARY KEY (network, cluster)
) STRICT, WITHOUT ROWID;
