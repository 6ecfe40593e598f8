package ticketing;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** One check. It raises the mark in every table of marks that the session can reach, or throws StaleToken. */
final class FenceCheck {
    private static final String TABLE = "ticketing_fence";
    private static final int MYSQL_MAX_KEY_BYTES = 255;
    private static final int MYSQL_NO_PRIVILEGE = 1142;

    private final Connection connection;
    private final String key;
    private final long token;

    FenceCheck(Connection connection, String key, long token) {
        this.connection = connection;
        this.key = key;
        this.token = token;
    }

    /** Needs one statement if the database has one table of marks and the token is not stale. */
    void inPostgres() throws SQLException {
        if (execute(FenceStatements.POSTGRES_RAISE, key, token) > 0) {
            return;
        }
        execute(FenceStatements.POSTGRES_PASS_PARAMETERS, key, token);
        execute(FenceStatements.POSTGRES_RAISE_ALL);
        staleUnless(!read(FenceStatements.POSTGRES_ACCEPTED).isEmpty());
    }

    /** Raises the mark in the default database, and then in each other database that has a table of marks. */
    void inMySql() throws SQLException {
        byte[] bytes = key.getBytes(StandardCharsets.UTF_8);
        if (bytes.length > MYSQL_MAX_KEY_BYTES) { // Outside of strict mode, MySQL would cut it to another key.
            throw new IllegalArgumentException(
                    "the key has " + bytes.length + " bytes, and MySQL's table takes " + MYSQL_MAX_KEY_BYTES);
        }
        String digits = HexFormat.of().formatHex(bytes);
        staleUnless(raiseInMySql(TABLE, digits));
        if (read(FenceStatements.MYSQL_SHOW_TABLE).get(0).get(1).startsWith("CREATE TEMPORARY")) {
            throw new SQLException("ticketing_fence is a temporary table, which fences no other session: drop it");
        }
        for (List<String> other : read(FenceStatements.MYSQL_OTHER_DATABASES)) {
            try {
                if (!raiseInMySql(tableIn(other.get(0)), digits)) {
                    throw new Fence.StaleToken(key, token, " (the database " + other.get(0) + " has a higher mark)");
                }
            } catch (SQLException e) {
                if (e.getErrorCode() != MYSQL_NO_PRIVILEGE) {
                    throw e;
                }
            }
        }
    }

    /** Raises the mark in each file that the transaction could write. Another session may share any one of them. */
    void inSqlite() throws SQLException {
        List<List<String>> files = read(FenceStatements.SQLITE_FILES);
        if (files.size() == 1) {
            staleUnless(execute(FenceStatements.SQLITE_RAISE, key, token) > 0);
            return;
        }
        // All sessions lock the files in one order. A file with two names would wait for its own lock.
        Map<String, String> namesByPath = new TreeMap<>();
        for (List<String> file : files) {
            String name = file.get(1);
            String path = file.get(2);
            if (!path.isEmpty() || name.equals("main")) {
                namesByPath.putIfAbsent(path, name);
            }
        }
        List<SQLException> readOnly = new ArrayList<>();
        for (String name : namesByPath.values()) {
            try {
                staleUnless(raiseInSqlite(tableIn(name)));
            } catch (SQLException e) {
                if (!says(e, "attempt to write a readonly database")) {
                    throw e;
                }
                readOnly.add(e);
            }
        }
        if (readOnly.size() == namesByPath.size()) {
            throw readOnly.get(0);
        }
    }

    /** Reads the mark back, because MySQL's count of rows is the same for a stale token and for a repeated one. */
    private boolean raiseInMySql(String table, String digits) throws SQLException {
        execute(FenceStatements.MYSQL_RAISE.replace(TABLE, table), digits, token);
        try (var statement = connection.prepareStatement(FenceStatements.MYSQL_READ.replace(TABLE, table))) {
            statement.setString(1, digits);
            try (ResultSet mark = statement.executeQuery()) {
                return mark.next() && mark.getLong(1) == token;
            }
        }
    }

    /** Creates the table only after a failure, because a look for the table would take a read lock. */
    private boolean raiseInSqlite(String table) throws SQLException {
        String raise = FenceStatements.SQLITE_RAISE.replace(TABLE, table);
        try {
            return execute(raise, key, token) > 0;
        } catch (SQLException e) {
            if (!says(e, "no such table")) {
                throw e;
            }
        }
        execute(FenceStatements.SQLITE_SCHEMA.replace(TABLE, table));
        return execute(raise, key, token) > 0;
    }

    private void staleUnless(boolean accepted) {
        if (!accepted) {
            throw new Fence.StaleToken(key, token, "");
        }
    }

    /** Returns the count of affected rows. */
    private int execute(String sql, Object... parameters) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int i = 0; i < parameters.length; i++) {
                statement.setObject(i + 1, parameters[i]);
            }
            statement.execute();
            return statement.getUpdateCount();
        }
    }

    /** Returns the rows of a statement as text. Connector/J's executeQuery would refuse a statement in a comment. */
    private List<List<String>> read(String sql) throws SQLException {
        List<List<String>> rows = new ArrayList<>();
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
            ResultSet result = statement.getResultSet();
            while (result.next()) {
                List<String> row = new ArrayList<>();
                for (int column = 1; column <= result.getMetaData().getColumnCount(); column++) {
                    row.add(result.getString(column));
                }
                rows.add(row);
            }
        }
        return rows;
    }

    /** Returns the name of the table of marks in a database of MySQL or SQLite. Both take backticks. */
    private static String tableIn(String database) {
        return "`" + database.replace("`", "``") + "`." + TABLE;
    }

    private static boolean says(SQLException error, String text) {
        return String.valueOf(error.getMessage()).contains(text);
    }
}
