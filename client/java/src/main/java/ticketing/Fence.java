package ticketing;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Objects;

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
    /** A kind of database. */
    public enum Dialect {
        /** PostgreSQL. */
        POSTGRESQL(FenceStatements.POSTGRES_SCHEMA),

        /** MySQL and MariaDB. The tables that the lock guards must be InnoDB. */
        MYSQL(FenceStatements.MYSQL_SCHEMA),

        /** SQLite 3.24 or newer. */
        SQLITE(FenceStatements.SQLITE_SCHEMA);

        private final String schema;

        Dialect(String schema) {
            this.schema = schema;
        }
    }

    /**
     * A later holder of the lock has used the database, so the caller's lease has ended. Roll back and stop. It is
     * unchecked because Spring and Jakarta EE commit a transaction that ends with a checked exception.
     */
    @SuppressWarnings("serial")
    public static final class StaleToken extends RuntimeException {
        StaleToken(String key, long token, String detail) {
            super(Quoting.escape(key) + ": the fencing token " + token + " is stale" + detail
                    + ": the lock has been granted to somebody else since; roll back and stop");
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
     * checked again. This method never commits or rolls back. If other schemas, databases or attached files have a
     * table of marks too, their marks count as well.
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
        var check = new FenceCheck(connection, key, token);
        switch (dialect) {
            case POSTGRESQL -> check.inPostgres();
            case MYSQL -> check.inMySql();
            case SQLITE -> check.inSqlite();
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
}
