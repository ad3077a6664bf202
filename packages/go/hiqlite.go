// Package hiqlite opens replicated SQLite databases with mattn/go-sqlite3: every process is a node.
//
// The extension libhiqlite.so comes from the package libsqlite3-mod-hiqlite, or from the path in HIQLITE_EXTENSION.
package hiqlite

import (
	"database/sql"
	"net/url"
	"os"
	"strings"
	"sync"

	sqlite3 "github.com/mattn/go-sqlite3"
)

var (
	once  sync.Once
	boot  *sql.DB // keeps the extension's connection open
	mutex sync.Mutex
	node  int
)

func extension() string {
	if path := os.Getenv("HIQLITE_EXTENSION"); path != "" {
		return path
	}
	return "libhiqlite"
}

// Start makes this process a node and returns its number. config is the path of a TOML file, or JSON text with its keys; "" means $HQL_CONFIG,
// ./hiqlite.toml, else a single node.
func Start(config string) (int, error) {
	mutex.Lock()
	defer mutex.Unlock()
	return start(config)
}

func startOnce() error {
	mutex.Lock()
	defer mutex.Unlock()
	if node != 0 {
		return nil
	}
	_, err := start("")
	return err
}

func start(config string) (int, error) {
	once.Do(func() {
		sql.Register("sqlite3_hiqlite_boot", &sqlite3.SQLiteDriver{Extensions: []string{extension()}})
	})
	if boot == nil {
		opened, err := sql.Open("sqlite3_hiqlite_boot", ":memory:")
		if err != nil {
			return 0, err
		}
		opened.SetMaxOpenConns(1)
		boot = opened
	}
	var row *sql.Row
	if config == "" {
		row = boot.QueryRow("SELECT hql_start()")
	} else {
		row = boot.QueryRow("SELECT hql_start(?)", config)
	}
	err := row.Scan(&node)
	return node, err
}

// Open opens a replicated database. It calls Start("") if nobody has started the node.
func Open(name string) (*sql.DB, error) {
	return OpenWith(name, Options{})
}

// Options are the settings of every connection of a pool.
type Options struct {
	// Consistency is the read consistency: "local" (the default), "bounded:500", "current" or "linearizable".
	Consistency string
	// At is a time, such as "2026-12-01T10:00:00Z": the database as it was then.
	At string
	// Pipeline sets group commit: "safe", "full" or "off"; "" means the node's key pipeline. With "full", what a transaction reads counts only
	// once its Commit has succeeded.
	Pipeline string
}

// OpenWith is Open with options.
func OpenWith(name string, options Options) (*sql.DB, error) {
	if err := startOnce(); err != nil {
		return nil, err
	}
	uri := "file:" + url.PathEscape(name) + "?vfs=hiqlite&_busy_timeout=10000"
	if options.Consistency != "" {
		uri += "&consistency=" + escape(options.Consistency)
	}
	if options.At != "" {
		uri += "&at=" + escape(options.At)
	}
	if options.Pipeline != "" {
		uri += "&pipeline=" + escape(options.Pipeline)
	}
	return sql.Open("sqlite3", uri)
}

// SQLite does not read "+" as a space.
func escape(value string) string {
	return strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
}
