-- The system's time at the last write of saved_time. A long pause between two writes is an outage.
ALTER TABLE registry ADD COLUMN system_time INTEGER;

-- The figures behind the overview and the status page: a fixed set of names, each with a JSON object.
CREATE TABLE activity (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
