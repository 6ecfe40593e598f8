package fencetest

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/go-sql-driver/mysql"

	"ticketing.internal/client/fence"
)

func TestMySQL(t *testing.T) {
	t.Parallel()
	db, source := startMySQL(t)
	t.Run("schema at once", func(t *testing.T) { schemaAtOnce(t, fence.MySQL, "mysql", source) })

	// These settings change what a count of rows means, how parameters travel, and what becomes of a long key.
	lenient := open(t, "mysql", source+"?clientFoundRows=true&interpolateParams=true&charset=latin1&sql_mode=%27%27")
	d := database{
		db:      db,
		dialect: fence.MySQL,
		levels:  levels,
		heading: "MySQL and MariaDB",
		drivers: map[string]beginFunc{
			"default": throughSQL(db, fence.MySQL.Check),
			"lenient": throughSQL(lenient, fence.MySQL.Check),
		},
		retry: func(err error, _ sql.IsolationLevel) bool {
			var e *mysql.MySQLError
			return errors.As(err, &e) && slices.Contains([]uint16{1213, 1020}, e.Number)
		},
		awaitWaiter: func(t *testing.T) {
			awaitWaiter(t, db, `SELECT count FROM information_schema.innodb_metrics
				WHERE name = 'lock_row_lock_current_waits'`)
		},
	}
	d.run(t)

	t.Run("a frozen holder", func(t *testing.T) { frozenOnMySQL(t, db) })
	t.Run("an idle connection after fencing", func(t *testing.T) { idleAfterFencing(t, source) })
	if filepath.Base(mysqlProgram(t)) == "mariadbd" {
		t.Run("a frozen holder on MariaDB", func(t *testing.T) { frozenOnMariaDB(t, db, source) })
	}
	t.Run("a character set in which a backslash can end a character", func(t *testing.T) {
		for _, charset := range []string{"gbk", "big5", "sjis"} {
			other := openSession(t, fence.MySQL, "mysql", source+"?interpolateParams=true", "SET NAMES "+charset)
			fenceEachOther(t, charset+"李's-cart 两'", other, session{begin: d.drivers["default"]})
		}
	})
	t.Run("another database keeps its own marks", func(t *testing.T) {
		staging := openSession(t, fence.MySQL, "mysql", source,
			"CREATE DATABASE staging", "USE staging", fence.Schema(fence.MySQL))
		independent(t, "apart", staging, session{begin: d.drivers["default"]})
	})
	t.Run("connections agree on a key", func(t *testing.T) {
		h := holders{T: t, database: &d, key: "clé-🔑", beginAt: d.drivers["default"]}
		tx := h.begin()
		h.ok(h.check(tx, 6))
		h.ok(tx.Commit())
		h.beginAt = d.drivers["lenient"]
		h.stale(h.check(h.begin(), 5))
	})
	t.Run("a user with the privileges that the README names", func(t *testing.T) {
		must(t, db, "CREATE USER application@localhost")
		must(t, db, "GRANT SELECT, INSERT, UPDATE, CREATE ON ticketing_fence TO application@localhost")
		limited := open(t, "mysql", strings.Replace(source, "root@", "application@", 1))
		must(t, limited, fence.Schema(fence.MySQL))
		h := holders{T: t, database: &d, key: "limited", beginAt: throughSQL(limited, fence.MySQL.Check)}
		tx := h.begin()
		h.ok(h.check(tx, 6))
		h.stale(h.check(tx, 5))
	})
	t.Run("a long key is not cut", func(t *testing.T) {
		h := holders{T: t, database: &d, key: strings.Repeat("k", 256), beginAt: d.drivers["lenient"]}
		tx := h.begin()
		if err := h.check(tx, 6); err == nil || errors.Is(err, fence.ErrStale) {
			t.Errorf("got %v, want an error that is not ErrStale", err)
		}
		h.key = h.key[:255]
		h.ok(h.check(tx, 5))
	})
}

// startMySQL starts MariaDB or MySQL with the table of marks. It returns a pool of connections, and its data source.
func startMySQL(t *testing.T) (db *sql.DB, source string) {
	t.Helper()
	program := mysqlProgram(t)
	s := newServer(t, "mysql")
	socket := filepath.Join(s.dir, "socket")
	flags := []string{"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"), "--tmpdir=" + s.dir}
	if filepath.Base(program) == "mariadbd" {
		flags = append(flags, "--innodb-log-file-size=8M")
		install := filepath.Join(filepath.Dir(program), "../bin/mariadb-install-db")
		s.run(install, append(flags, "--auth-root-authentication-method=normal", "--skip-test-db")...)
	} else {
		if s.account != nil { // Another account may be unable to read the program, if it is in root's clone.
			s.account = nil
			flags = append(flags, "--user=root")
		}
		s.run(program, append(flags, "--initialize-insecure")...)
		flags = append(flags, "--mysqlx=off", "--skip-log-bin")
	}
	source = fmt.Sprintf("root@unix(%s)/", socket)
	admin := open(t, "mysql", source)
	s.serve(admin, syscall.SIGKILL, program, append(flags, "--skip-networking", "--socket="+socket,
		"--innodb-flush-log-at-trx-commit=0", "--innodb-monitor-enable=module_lock")...)
	must(t, admin, "CREATE DATABASE fence")
	source += "fence"
	db = open(t, "mysql", source)
	must(t, db, fence.Schema(fence.MySQL))
	return db, source
}

// mysqlProgram returns the server: of TICKETING_TEST_MYSQL_BIN, of Debian, or of the path.
func mysqlProgram(t *testing.T) string {
	t.Helper()
	candidates := []string{"/usr/sbin/mariadbd", "mariadbd", "mysqld"}
	if dir := os.Getenv("TICKETING_TEST_MYSQL_BIN"); dir != "" {
		candidates = []string{filepath.Join(dir, "mariadbd"), filepath.Join(dir, "mysqld")}
	}
	for _, candidate := range candidates {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Skip("needs MariaDB: apt-get install mariadb-server, or set TICKETING_TEST_MYSQL_BIN to the server's folder")
	return ""
}
