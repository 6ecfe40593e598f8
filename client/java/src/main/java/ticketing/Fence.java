package ticketing;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.HexFormat;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Lets a database reject a holder whose lease has expired. The database keeps a mark for each key, which is the highest
 * fencing token that it has seen. Begin every transaction that writes what the lock guards with a check:
 *
 * <pre>{@code
 * connection.setAutoCommit(false);
 * // This timeout is for PostgreSQL. Without one, a frozen holder blocks all later ones.
 * try (var statement = connection.createStatement()) {
 *     statement.execute("SET LOCAL idle_in_transaction_session_timeout = '3s'");
 * }
 * Fence.check(connection, lock.key(), lock.token());
 * // Read, write and commit on the same connection. Roll back after any exception.
 * }</pre>
 *
 * <p>It works with any JDBC driver for PostgreSQL, MySQL, MariaDB or SQLite, and shares its table with the helpers for
 * Go, Python and JavaScript.
 */
public final class Fence {
    private static final int MYSQL_MAX_KEY_BYTES = 255;

    private static final String UNFENCED =
            "this PostgreSQL role may share tables with the users of another ticketing_fence, which its check does "
            + "not use. A stale token can then commit if both use the same key. Use one ticketing_fence, in a schema "
            + "that is on every search_path. See client/fence/README.md#several-tables";
    private static final AtomicBoolean WARNED = new AtomicBoolean();

    // The statements equal those of the page and the SQL file in client/fence, and a test compares the two.
    private static final String READ_MARK_IN_MYSQL =
            "SELECT token FROM ticketing_fence WHERE lock_key = UNHEX(?) FOR UPDATE";
    private static final String POSTGRES_PASS_PARAMETERS = """
            SELECT set_config('ticketing.key', ?, true),
                set_config('ticketing.token', CAST(CAST(? AS bigint) AS text), true)""";
    private static final String POSTGRES_RAISE_ALL = """
            DO $$ DECLARE
                ours oid := to_regclass('ticketing_fence');
                home oid := (SELECT relnamespace FROM pg_class WHERE oid = ours);
                others oid[] := ARRAY(SELECT oid FROM pg_class
                    WHERE relname = 'ticketing_fence' AND oid <> ours AND relpersistence <> 't' AND relhasindex);
                usable oid[] := ARRAY(SELECT oid FROM pg_class WHERE relname = 'ticketing_fence' AND oid = ANY (others)
                    AND has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT')
                    AND has_table_privilege(oid, 'INSERT') AND has_table_privilege(oid, 'UPDATE')
                    AND has_table_privilege(relowner, ours, 'UPDATE'));
                caller text := concat_ws(' ', current_user, ours, floor(extract(epoch FROM now()) / 3600));
                left_out oid[] := CASE WHEN current_setting('ticketing.examined', true) = caller THEN '{}' ELSE others END;
                tables oid[];
                without_fence oid[];
                first_writable oid;
                every_schema boolean;
                fence regclass;
                raised integer := 0;
            BEGIN
                SELECT array_agg(oid ORDER BY pg_table_is_visible(oid) DESC, relnamespace = home),
                    array_agg(oid) FILTER (WHERE relnamespace NOT IN (
                        SELECT relnamespace FROM pg_class WHERE relname = 'ticketing_fence'))
                INTO tables, without_fence FROM pg_class
                WHERE cardinality(usable || left_out) > 0 AND relkind IN ('r', 'p') AND oid >= 16384
                    AND relname <> 'ticketing_fence' AND (relpersistence <> 't' OR relnamespace = home)
                    AND (tableoid, oid) NOT IN (SELECT classid, objid FROM pg_depend
                        WHERE refclassid = CAST('pg_extension' AS regclass));
                first_writable := (SELECT id FROM unnest(tables) AS id
                    WHERE has_any_column_privilege(id, 'INSERT, UPDATE') LIMIT 1);
                every_schema := home <> (SELECT relnamespace FROM pg_class WHERE oid = first_writable);

                FOR fence IN SELECT id FROM unnest(usable || ours) AS id WHERE id = ours OR every_schema ORDER BY id
                LOOP
                    EXECUTE concat('INSERT INTO ', fence, ' AS mark (key, token) VALUES (',
                        'current_setting(''ticketing.key''), CAST(current_setting(''ticketing.token'') AS bigint)) ',
                        'ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at ',
                        'WHERE mark.token <= excluded.token');
                    GET DIAGNOSTICS raised = ROW_COUNT;
                    EXIT WHEN raised = 0;
                    left_out := array_remove(left_out, CAST(fence AS oid));
                END LOOP;

                PERFORM set_config('ticketing.rows', CASE WHEN raised = 0 THEN '0'
                    WHEN cardinality(left_out) > 0 AND EXISTS (
                        SELECT FROM unnest(CASE WHEN every_schema THEN tables ELSE without_fence END) AS id,
                            pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
                        WHERE has_any_column_privilege(id, 'INSERT, UPDATE')
                            AND oid = ANY (left_out) AND privilege_type = 'UPDATE'
                            AND (relacl IS NULL OR grantee NOT IN (SELECT oid FROM pg_roles WHERE rolsuper))
                            AND has_any_column_privilege(grantee, id, 'INSERT, UPDATE')) THEN '2'
                    ELSE '1' END, true);
                PERFORM set_config('ticketing.examined', caller, false) WHERE raised > 0 AND cardinality(left_out) > 0;
            END $$""";
    private static final String POSTGRES_ACCEPTED =
            "SELECT generate_series(CAST(current_setting('ticketing.rows') AS integer), 1, -1)";

    /** A kind of database. */
    public enum Dialect {
        /** PostgreSQL. */
        POSTGRESQL("""
                DO $$ BEGIN
                    PERFORM pg_advisory_xact_lock(hashtext('ticketing_fence'));
                    IF to_regclass('ticketing_fence') IS NULL THEN
                        CREATE TABLE IF NOT EXISTS ticketing_fence (
                            key       text COLLATE "C" PRIMARY KEY,
                            token     bigint NOT NULL,
                            raised_at timestamptz NOT NULL DEFAULT now()
                        );
                    END IF;
                END $$""", """
                INSERT INTO ticketing_fence AS mark (key, token) SELECT ?, CAST(? AS bigint)
                WHERE NOT EXISTS (SELECT FROM pg_class WHERE relname = 'ticketing_fence'
                    AND NOT pg_table_is_visible(oid))
                ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at
                WHERE mark.token <= excluded.token"""),

        /** MySQL and MariaDB. The tables that the lock guards must be InnoDB. */
        MYSQL("""
                CREATE TABLE IF NOT EXISTS ticketing_fence (
                    lock_key  VARBINARY(255) PRIMARY KEY,
                    token     BIGINT NOT NULL,
                    raised_at DATETIME NOT NULL
                ) ENGINE = InnoDB""", """
                INSERT INTO ticketing_fence (lock_key, token, raised_at) VALUES (UNHEX(?), ?, UTC_TIMESTAMP())
                ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token)), raised_at = VALUES(raised_at)"""),

        /** SQLite 3.24 or newer. */
        SQLITE("""
                CREATE TABLE IF NOT EXISTS ticketing_fence (
                    key       TEXT PRIMARY KEY,
                    token     INTEGER NOT NULL,
                    raised_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP
                ) WITHOUT ROWID""", """
                INSERT INTO ticketing_fence AS mark (key, token) VALUES (CAST(? AS TEXT), ?)
                ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at
                WHERE mark.token <= excluded.token""");

        private final String schema;
        private final String raiseMark;

        Dialect(String schema, String raiseMark) {
            this.schema = schema;
            this.raiseMark = raiseMark;
        }
    }

    /**
     * A later holder of the lock has used the database, so the caller's lease has ended. Roll back and stop. It is
     * unchecked because Spring and Jakarta EE commit a transaction that ends with a checked exception.
     */
    @SuppressWarnings("serial")
    public static final class StaleToken extends RuntimeException {
        private StaleToken(String key, long token) {
            super(Quoting.escape(key) + ": the fencing token " + token
                    + " is stale: the lock has been granted to somebody else since; roll back and stop");
        }
    }

    private Fence() {}

    /**
     * Returns the statement that creates the table {@code ticketing_fence}. Run it in a migration or at each start,
     * outside of a fenced transaction. Several processes may run it at once.
     *
     * @param dialect the kind of your database
     * @return one SQL statement without parameters
     */
    public static String schema(Dialect dialect) {
        return dialect.schema;
    }

    /**
     * Raises the mark of the key to the token, or throws if the mark is higher. Call it before a transaction reads
     * or writes. The next holder then waits at its own check until this transaction ends. The same token may be
     * checked again. This method never commits or rolls back.
     *
     * @param connection the connection on which the transaction also reads and writes, with auto-commit off
     * @param key the key of the lock, or the name of the lead or job; at most 255 bytes on MySQL
     * @param token the fencing token, which is positive
     * @throws StaleToken if a higher token has been checked
     * @throws IllegalStateException if auto-commit is on, so that the check would protect nothing
     * @throws IllegalArgumentException if the key, the token or the kind of database is not allowed
     * @throws SQLException if the database fails; after a deadlock or serialization failure, run the transaction again
     */
    public static void check(Connection connection, String key, long token) throws SQLException {
        Objects.requireNonNull(connection, "connection");
        Objects.requireNonNull(key, "key");
        if (token <= 0) {
            throw new IllegalArgumentException("no server grants the fencing token " + token + ": pass lock.token()");
        }
        Dialect dialect = dialectOf(connection);
        if (connection.getAutoCommit()) {
            throw new IllegalStateException("Fence.check would protect nothing, because auto-commit is on. Call "
                    + "setAutoCommit(false) first, and write on the same connection. In Spring, call it inside "
                    + "@Transactional, with DataSourceUtils.getConnection(dataSource).");
        }
        boolean accepted = switch (dialect) {
            case POSTGRESQL -> raiseInPostgres(connection, key, token);
            case MYSQL -> raiseInMySql(connection, key, token);
            case SQLITE -> execute(connection, dialect.raiseMark, key, token) > 0;
        };
        if (!accepted) {
            throw new StaleToken(key, token);
        }
    }

    private static Dialect dialectOf(Connection connection) throws SQLException {
        String product = connection.getMetaData().getDatabaseProductName();
        return switch (product) {
            case "PostgreSQL" -> Dialect.POSTGRESQL;
            case "MySQL", "MariaDB" -> Dialect.MYSQL;
            case "SQLite" -> Dialect.SQLITE;
            default -> throw new IllegalArgumentException(
                    "Fence.check works on PostgreSQL, MySQL, MariaDB and SQLite, but this database is " + product);
        };
    }

    /** Returns the count of affected rows. */
    private static int execute(Connection connection, String sql, String key, long token) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            statement.setString(1, key);
            statement.setLong(2, token);
            statement.execute();
            return statement.getUpdateCount();
        }
    }

    /** Needs one statement if the database has one table of marks and the token is not stale. */
    private static boolean raiseInPostgres(Connection connection, String key, long token) throws SQLException {
        if (execute(connection, Dialect.POSTGRESQL.raiseMark, key, token) > 0) {
            return true;
        }
        execute(connection, POSTGRES_PASS_PARAMETERS, key, token);
        try (PreparedStatement raiseAll = connection.prepareStatement(POSTGRES_RAISE_ALL);
                PreparedStatement accepted = connection.prepareStatement(POSTGRES_ACCEPTED)) {
            raiseAll.execute();
            ResultSet rows = accepted.executeQuery();
            if (!rows.next()) {
                return false;
            }
            if (rows.next() && !WARNED.getAndSet(true)) {
                Background.write(System.Logger.Level.WARNING, UNFENCED);
            }
            return true;
        }
    }

    /** Reads the mark back, because MySQL's count of rows is the same for a stale token and for a repeated one. */
    private static boolean raiseInMySql(Connection connection, String key, long token) throws SQLException {
        byte[] bytes = key.getBytes(StandardCharsets.UTF_8);
        if (bytes.length > MYSQL_MAX_KEY_BYTES) { // Outside of strict mode, MySQL would cut it to another key.
            throw new IllegalArgumentException(
                    "the key has " + bytes.length + " bytes, and MySQL's table takes " + MYSQL_MAX_KEY_BYTES);
        }
        String digits = HexFormat.of().formatHex(bytes);
        execute(connection, Dialect.MYSQL.raiseMark, digits, token);
        try (PreparedStatement statement = connection.prepareStatement(READ_MARK_IN_MYSQL)) {
            statement.setString(1, digits);
            try (ResultSet mark = statement.executeQuery()) {
                return mark.next() && mark.getLong(1) == token;
            }
        }
    }
}
