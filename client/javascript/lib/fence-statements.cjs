// The SQL of the fence. It equals that of client/fence/README.md, which explains it, and a test compares the two.
'use strict'

exports.POSTGRES_SCHEMA = `DO $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('ticketing_fence'));
    IF to_regclass('ticketing_fence') IS NULL THEN
        CREATE TABLE IF NOT EXISTS ticketing_fence (
            key       text COLLATE "C" PRIMARY KEY,
            token     bigint NOT NULL,
            raised_at timestamptz NOT NULL DEFAULT now()
        );
    END IF;
END $$`

exports.POSTGRES_RAISE = `INSERT INTO ticketing_fence AS mark (key, token) SELECT $1, CAST($2 AS bigint)
WHERE NOT EXISTS (SELECT FROM pg_class WHERE relname = 'ticketing_fence'
    AND NOT pg_table_is_visible(oid))
ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at
WHERE mark.token <= excluded.token`

exports.POSTGRES_PASS_PARAMETERS = `SELECT set_config('ticketing.key', $1, true),
    set_config('ticketing.token', CAST(CAST($2 AS bigint) AS text), true)`

exports.POSTGRES_RAISE_ALL = `DO $$ DECLARE
    ours oid := to_regclass('ticketing_fence');
    home oid := (SELECT relnamespace FROM pg_class WHERE oid = ours);
    fence regclass;
    raised integer := 0;
BEGIN
    FOR fence IN SELECT oid FROM pg_class WHERE relname = 'ticketing_fence'
        AND (oid = ours OR relpersistence <> 't' AND relhasindex
            AND has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT')
            AND has_table_privilege(oid, 'INSERT') AND has_table_privilege(oid, 'UPDATE')
            AND has_table_privilege(relowner, ours, 'UPDATE')
            AND home <> (SELECT relnamespace FROM pg_class
                WHERE relkind IN ('r', 'p') AND oid >= 16384 AND relname <> 'ticketing_fence'
                    AND (relpersistence <> 't' OR relnamespace = home)
                    AND has_any_column_privilege(oid, 'INSERT, UPDATE')
                    AND (tableoid, oid) NOT IN (SELECT classid, objid FROM pg_depend
                        WHERE refclassid = CAST('pg_extension' AS regclass))
                ORDER BY pg_table_is_visible(oid) DESC, relnamespace = home LIMIT 1))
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
END $$`

exports.POSTGRES_ACCEPTED = "SELECT 1 WHERE current_setting('ticketing.raised') = '1'"

exports.MYSQL_SCHEMA = `CREATE TABLE IF NOT EXISTS ticketing_fence (
    lock_key  VARBINARY(255) PRIMARY KEY,
    token     BIGINT NOT NULL,
    raised_at DATETIME NOT NULL
) ENGINE = InnoDB`

exports.MYSQL_RAISE = `INSERT INTO ticketing_fence (lock_key, token, raised_at) VALUES (UNHEX(?), ?, UTC_TIMESTAMP())
ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token)), raised_at = VALUES(raised_at)`

exports.MYSQL_READ = 'SELECT token FROM ticketing_fence WHERE lock_key = UNHEX(?) FOR UPDATE'
