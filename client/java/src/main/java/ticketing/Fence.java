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
            "fencing does not protect the tables that this PostgreSQL role shares with another role. Each "
            + "role has its own ticketing_fence, so a stale token can commit if both use the same key. Use one "
            + "ticketing_fence that is on every search_path, or grant each role USAGE on the other's schema and "
            + "SELECT, INSERT and UPDATE on the other's ticketing_fence. See client/fence/README.md#several-tables";
    private static final AtomicBoolean WARNED = new AtomicBoolean();

    // The statements equal those of client/fence/README.md, which explains them, and a test compares the two.
    private static final String READ_MARK_IN_MYSQL =
            "SELECT token FROM ticketing_fence WHERE lock_key = UNHEX(?) FOR UPDATE";
    private static final String POSTGRES_PASS_PARAMETERS = """
            SELECT set_config('ticketing.key', ?, true),
                set_config('ticketing.token', CAST(CAST(? AS bigint) AS text), true)""";
    private static final String POSTGRES_RAISE_ALL = """
            DO $$ DECLARE
                ours oid := to_regclass('ticketing_fence');
                home oid := (SELECT relnamespace FROM pg_class WHERE oid = ours);
                tables oid[] := ARRAY(SELECT oid FROM pg_class
                    WHERE relkind IN ('r', 'p') AND oid >= 16384 AND relname <> 'ticketing_fence'
                        AND (relpersistence <> 't' OR relnamespace = home)
                        AND (tableoid, oid) NOT IN (SELECT classid, objid FROM pg_depend
                            WHERE refclassid = CAST('pg_extension' AS regclass))
                    ORDER BY pg_table_is_visible(oid) DESC, relnamespace = home);
                first_writable oid := (SELECT id FROM unnest(tables) AS id
                    WHERE has_any_column_privilege(id, 'INSERT, UPDATE') LIMIT 1);
                every_schema boolean := home <> (SELECT relnamespace FROM pg_class WHERE oid = first_writable);
                fence record;
                owners_left_out oid[];
                raised integer := 0;
            BEGIN
                FOR fence IN SELECT CAST(oid AS regclass) AS name, relowner, oid = ours
                        OR has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT')
                        AND has_table_privilege(oid, 'INSERT') AND has_table_privilege(oid, 'UPDATE')
                        AND has_table_privilege(relowner, ours, 'UPDATE') AS usable
                    FROM pg_class WHERE relname = 'ticketing_fence'
                        AND (oid = ours OR every_schema AND relpersistence <> 't' AND relhasindex)
                    ORDER BY oid
                LOOP
                    IF fence.usable THEN
                        EXECUTE concat('INSERT INTO ', fence.name, ' AS mark (key, token) VALUES (',
                            'current_setting(''ticketing.key''), ',
                            'CAST(current_setting(''ticketing.token'') AS bigint)) ',
                            'ON CONFLICT (key) DO UPDATE SET token = excluded.token, raised_at = excluded.raised_at ',
                            'WHERE mark.token <= excluded.token');
                        GET DIAGNOSTICS raised = ROW_COUNT;
                        EXIT WHEN raised = 0;
                    ELSE
                        owners_left_out := owners_left_out || fence.relowner;
                    END IF;
                END LOOP;
                PERFORM set_config('ticketing.rows', CASE WHEN raised = 0 THEN '0'
                    WHEN owners_left_out IS NOT NULL AND EXISTS (
                        SELECT FROM unnest(tables) AS id, unnest(owners_left_out) AS other
                        WHERE has_any_column_privilege(id, 'INSERT, UPDATE')
                            AND has_any_column_privilege(other, id, 'INSERT, UPDATE')) THEN '2'
                    ELSE '1' END, true);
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
     * Raises the mark of the key to the token, or throws if the mark is higher. Call it as the first statement of a
     * transaction. The next holder then waits at its own check until this transaction ends. The same token may be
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
