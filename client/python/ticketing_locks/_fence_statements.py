"""The SQL of the fence. It equals that of client/fence/README.md, which explains it, and a test compares the two."""

POSTGRES_SCHEMA = """DO $$ DECLARE
    missing boolean;
    problem text;
BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('ticketing_fence'));
    missing := to_regclass('ticketing_fence') IS NULL;
    IF missing THEN
        CREATE TABLE IF NOT EXISTS ticketing_fence (
            key       text COLLATE "C" PRIMARY KEY,
            token     bigint NOT NULL,
            raised_at timestamptz NOT NULL DEFAULT now()
        );
    END IF;

    SELECT concat('the roles ', current_user, ' and ', rolname, ' both write ', shared.relname,
        ', but would not fence each other. Let both use ', CAST(theirs.oid AS regclass),
        ': grant SELECT, INSERT and UPDATE on it and USAGE on its schema, and add that schema to ',
        'the search_path. If the roles share no key, create this table with a plain CREATE TABLE.')
    INTO problem FROM pg_roles other, pg_class ours, pg_class theirs, pg_class shared
    WHERE ours.oid = to_regclass('ticketing_fence')
        AND theirs.relname = ours.relname AND theirs.oid <> ours.oid AND theirs.relpersistence <> 't'
        AND has_schema_privilege(other.oid, theirs.relnamespace, 'USAGE')
        AND has_table_privilege(other.oid, theirs.oid, 'UPDATE')
        AND NOT (has_schema_privilege(other.oid, ours.relnamespace, 'USAGE')
            AND has_table_privilege(other.oid, ours.oid, 'UPDATE'))
        AND NOT (has_schema_privilege(theirs.relnamespace, 'USAGE')
            AND has_table_privilege(theirs.oid, 'UPDATE')
            AND has_table_privilege(theirs.relowner, ours.oid, 'UPDATE'))
        AND shared.relkind IN ('r', 'p') AND shared.relname <> ours.relname
        AND has_schema_privilege(shared.relnamespace, 'USAGE')
        AND has_any_column_privilege(shared.oid, 'INSERT, UPDATE')
        AND has_schema_privilege(other.oid, shared.relnamespace, 'USAGE')
        AND has_any_column_privilege(other.oid, shared.oid, 'INSERT, UPDATE')
    LIMIT 1;
    IF FOUND AND missing AND current_setting('is_superuser') = 'off' THEN
        RAISE EXCEPTION USING MESSAGE = problem;
    ELSIF FOUND THEN
        RAISE WARNING USING MESSAGE = problem;
    END IF;
END $$"""

POSTGRES_RAISE = """INSERT INTO ticketing_fence AS mark (key, token) SELECT ?, CAST(? AS bigint)
WHERE NOT EXISTS (SELECT FROM pg_class WHERE relname = 'ticketing_fence'
    AND (relpersistence = 't' OR NOT pg_table_is_visible(oid)))
ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at
WHERE mark.token <= excluded.token"""

POSTGRES_PASS_PARAMETERS = """SELECT set_config('ticketing.key', ?, true),
    set_config('ticketing.token', CAST(CAST(? AS bigint) AS text), true)"""

POSTGRES_RAISE_ALL = """DO $$ DECLARE
    ours oid := to_regclass('ticketing_fence');
    fence regclass;
    raised integer := 0;
BEGIN
    IF EXISTS (SELECT FROM pg_class WHERE oid = ours AND relpersistence = 't') THEN
        RAISE 'ticketing_fence is a temporary table, which fences no other session: drop it';
    END IF;
    FOR fence IN SELECT oid FROM pg_class WHERE relname = 'ticketing_fence'
        AND (oid = ours OR relpersistence <> 't' AND relhasindex
            AND has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT')
            AND has_table_privilege(oid, 'INSERT') AND has_table_privilege(oid, 'UPDATE')
            AND has_table_privilege(relowner, ours, 'UPDATE'))
        ORDER BY oid
    LOOP
        EXECUTE concat('INSERT INTO ', fence, ' AS mark (key, token) VALUES (',
            'current_setting(''ticketing.key''), CAST(current_setting(''ticketing.token'') AS bigint)) ',
            'ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at ',
            'WHERE mark.token <= excluded.token');
        GET DIAGNOSTICS raised = ROW_COUNT;
        EXIT WHEN raised = 0;
    END LOOP;
    PERFORM set_config('ticketing.raised', CAST(raised AS text), true);
END $$"""

POSTGRES_ACCEPTED = "SELECT 1 WHERE current_setting('ticketing.raised') = '1'"

MYSQL_SCHEMA = """CREATE TABLE IF NOT EXISTS ticketing_fence (
    lock_key  VARBINARY(255) PRIMARY KEY,
    token     BIGINT NOT NULL,
    raised_at DATETIME NOT NULL
) ENGINE = InnoDB"""

MYSQL_RAISE = """INSERT INTO ticketing_fence (lock_key, token, raised_at) VALUES (UNHEX(?), ?, UTC_TIMESTAMP())
ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token)), raised_at = VALUES(raised_at)"""

MYSQL_READ = "SELECT token FROM ticketing_fence WHERE lock_key = UNHEX(?) FOR UPDATE"

MYSQL_SHOW_TABLE = "SHOW CREATE TABLE ticketing_fence"

MYSQL_OTHER_DATABASES = """/*M! SELECT table_schema FROM information_schema.tables
    WHERE table_name = 'ticketing_fence' AND table_schema <> DATABASE() */
/*!50700 SHOW OPEN TABLES WHERE `Table` = 'ticketing_fence' AND `Database` <> DATABASE() */"""

SQLITE_SCHEMA = """CREATE TABLE IF NOT EXISTS ticketing_fence (
    key       TEXT PRIMARY KEY,
    token     INTEGER NOT NULL,
    raised_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP
) WITHOUT ROWID"""

SQLITE_RAISE = """INSERT INTO ticketing_fence AS mark (key, token) VALUES (CAST(? AS TEXT), ?)
ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at
WHERE mark.token <= excluded.token"""

SQLITE_FILES = "PRAGMA database_list"

SCHEMA = {"postgresql": POSTGRES_SCHEMA, "mysql": MYSQL_SCHEMA, "sqlite": SQLITE_SCHEMA}
