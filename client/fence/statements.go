package fence

// README.md has these statements too, for other languages, and explains how they work together.

// IF NOT EXISTS does not see a table that another transaction is making, so the advisory lock lets one in at a time.
// It is held until the transaction ends. Under collation C two keys are equal only if their bytes are.
// CREATE TABLE needs the privilege to create even if the table exists, so it runs only if the table is missing.
// The SELECT looks for a role that writes the same data, but whose marks postgresRaiseAll would not count.
const postgresSchema = `DO $$ DECLARE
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
END $$`

// postgresRaise does not touch the row of a higher token, but locks it all the same: two transactions with the same key
// come one after the other whatever their tokens are. It does nothing if the database has several tables of marks.
// The cast is for drivers such as JDBC, which send a string as text.
const postgresRaise = `INSERT INTO ticketing_fence AS mark (key, token) SELECT $1, CAST($2 AS bigint)
WHERE NOT EXISTS (SELECT FROM pg_class WHERE relname = 'ticketing_fence'
	AND (relpersistence = 't' OR NOT pg_table_is_visible(oid)))
ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at
WHERE mark.token <= excluded.token`

// A DO block has neither parameters nor a result, so they travel in settings that end with the transaction.
const postgresPassParameters = `SELECT set_config('ticketing.key', $1, true),
	set_config('ticketing.token', CAST(CAST($2 AS bigint) AS text), true)`

// All sessions lock the tables in one order, so they do not deadlock. An INSERT runs the table's triggers with the
// caller's privileges, so the table of another owner counts only if that owner was given UPDATE on the session's own.
// A copy without a primary key, as CREATE TABLE AS makes it, is no table of marks.
const postgresRaiseAll = `DO $$ DECLARE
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
END $$`

const postgresAccepted = `SELECT 1 WHERE current_setting('ticketing.raised') = '1'`

// A VARCHAR would ignore case, accents or trailing spaces, depending on its collation. KEY is a reserved word.
const mysqlSchema = `CREATE TABLE IF NOT EXISTS ticketing_fence (
	lock_key  VARBINARY(255) PRIMARY KEY,
	token     BIGINT NOT NULL,
	raised_at DATETIME NOT NULL
) ENGINE = InnoDB`

// mysqlRaise locks the row, whatever its token is. MariaDB lacks the alias that MySQL prefers to VALUES().
// The key travels as hexadecimal digits, because drivers escape bytes wrongly for character sets such as GBK.
const mysqlRaise = `INSERT INTO ticketing_fence (lock_key, token, raised_at) VALUES (UNHEX(?), ?, UTC_TIMESTAMP())
ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token)), raised_at = VALUES(raised_at)`

// Without FOR UPDATE, mysqlRead could see the row in an older snapshot, if mysqlRaise has not changed it.
const mysqlRead = `SELECT token FROM ticketing_fence WHERE lock_key = UNHEX(?) FOR UPDATE`

// A temporary table hides the real one even from a qualified name, and only this statement tells the two apart.
const mysqlShowTable = `SHOW CREATE TABLE ticketing_fence`

// MariaDB runs the first comment, and MySQL the second. In MySQL 8, a query of information_schema would fix the
// transaction's snapshot. A transaction that then waited for another key would not see what that key's holder wrote.
const mysqlOtherDatabases = `/*M! SELECT table_schema FROM information_schema.tables
	WHERE table_name = 'ticketing_fence' AND table_schema <> DATABASE() */
` + "/*!50700 SHOW OPEN TABLES WHERE `Table` = 'ticketing_fence' AND `Database` <> DATABASE() */"

const sqliteSchema = `CREATE TABLE IF NOT EXISTS ticketing_fence (
	key       TEXT PRIMARY KEY,
	token     INTEGER NOT NULL,
	raised_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP
) WITHOUT ROWID`

// Without the cast, a key that one program passes as a blob and another as text would have two marks.
const sqliteRaise = `INSERT INTO ticketing_fence AS mark (key, token) VALUES (CAST(? AS TEXT), ?)
ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at
WHERE mark.token <= excluded.token`

// Unlike a SELECT, this takes no read lock. With a read lock, the write that follows would fail instead of waiting.
const sqliteFiles = `PRAGMA database_list`
