// database/sql with mattn/go-sqlite3: a goroutine for each request, and pools of connections. The protocol is in ../../driver_client.py.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"log"
	"os"
	"strings"
	"time"

	sqlite3 "github.com/mattn/go-sqlite3"
)

const concurrency = 2

type request struct {
	Idiom    string
	Token    string
	WorkMs   int `json:"work_ms"`
	Attempts int
}

type message map[string]any

// A pool, a connection or a transaction.
type handle interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
}

var (
	ctx                   = context.Background()
	db, immediate, reader *sql.DB
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func say(m message) {
	check(json.NewEncoder(os.Stdout).Encode(m))
}

func work(token string, ms int) string {
	say(message{"working": token})
	time.Sleep(time.Duration(ms) * time.Millisecond)
	return token
}

func causeOf(err error) (cause sqlite3.Error) {
	errors.As(err, &cause)
	return cause
}

// A writer keeps its first error, and then does nothing more.
type writer struct {
	on    handle
	token string
	ids   []int64
	err   error
}

func (w *writer) exec(query string, values ...any) (result sql.Result) {
	if w.err == nil {
		result, w.err = w.on.ExecContext(ctx, query, values...)
	}
	return result
}

func (w *writer) add(part int, counted any) {
	result := w.exec("INSERT INTO entries (token, part, counted) VALUES (?, ?, ?)", w.token, part, counted)
	if w.err == nil && part != 0 {
		var id int64
		id, w.err = result.LastInsertId()
		w.ids = append(w.ids, id)
	}
}

func (w *writer) addTwo(r request) {
	w.add(1, nil)
	w.add(2, nil)
	w.exec("SELECT work(?, ?)", r.Token, r.WorkMs)
}

func inTransaction(pool *sql.DB, r request, body func(*writer)) (message, error) {
	tx, err := pool.Begin()
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()
	w := writer{on: tx, token: r.Token}
	if body(&w); w.err != nil {
		return nil, w.err
	}
	return message{"ids": w.ids}, tx.Commit()
}

// A sql.Tx can commit only once, so this takes a connection from the pool.
func repeatingWhileBusy(r request, begin, commit string) (message, error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	w := writer{on: conn, token: r.Token}
	w.exec(begin)
	if w.addTwo(r); w.err == nil {
		for w.exec(commit); causeOf(w.err).Code == sqlite3.ErrBusy; w.exec(commit) {
			time.Sleep(50 * time.Millisecond)
			w.err = nil
		}
	}
	if w.err != nil {
		conn.ExecContext(ctx, "ROLLBACK") // it fails if SQLite has rolled back already
	}
	return message{"ids": w.ids}, w.err
}

func newest(from handle) (message, error) {
	rows, err := from.QueryContext(ctx, "SELECT id, token, part FROM entries ORDER BY id DESC LIMIT 4")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	found := [][]any{}
	for rows.Next() {
		var id, part int64
		var token string
		if err := rows.Scan(&id, &token, &part); err != nil {
			return nil, err
		}
		found = append(found, []any{id, token, part})
	}
	return message{"rows": found}, rows.Err()
}

var idioms = map[string]func(request) (message, error){
	"insert": func(r request) (message, error) {
		w := writer{on: db, token: r.Token}
		w.add(1, nil)
		return message{"ids": w.ids}, w.err
	},
	"returning": func(r request) (message, error) {
		var id int64
		err := db.QueryRow("INSERT INTO entries (token, part) VALUES (work(?, ?), 1) RETURNING id", r.Token, r.WorkMs).Scan(&id)
		return message{"ids": []int64{id}}, err
	},
	"transaction": func(r request) (message, error) {
		return inTransaction(db, r, func(w *writer) { w.addTwo(r) })
	},
	"commit_again":  func(r request) (message, error) { return repeatingWhileBusy(r, "BEGIN", "COMMIT") },
	"release_again": func(r request) (message, error) { return repeatingWhileBusy(r, "SAVEPOINT outer", "RELEASE outer") },
	"savepoints": func(r request) (message, error) {
		return inTransaction(db, r, func(w *writer) {
			w.add(1, nil)
			w.exec("SAVEPOINT inner")
			w.add(0, nil)
			w.exec("SELECT work(?, ?)", r.Token, r.WorkMs)
			w.exec("ROLLBACK TO inner")
			w.add(2, nil)
		})
	},
	"increment": func(r request) (message, error) {
		var n int64
		result, err := inTransaction(immediate, r, func(w *writer) {
			w.err = reader.QueryRow("SELECT n FROM counter").Scan(&n)
			work(r.Token, r.WorkMs)
			w.exec("UPDATE counter SET n = ?", n+1)
			w.add(1, n+1)
		})
		return message{"ids": result["ids"], "counted": n + 1}, err
	},
	"read": func(request) (message, error) { return newest(reader) },
	"read_and_roll_back": func(request) (message, error) {
		tx, err := immediate.Begin()
		if err != nil {
			return nil, err
		}
		defer tx.Rollback()
		result, err := newest(tx)
		if err != nil {
			return nil, err
		}
		return result, tx.Rollback() // with pipeline=full, the rows count only if it succeeds
	},
}

func answer(r request) {
	result, err := idioms[r.Idiom](r)
	for attempt := 1; attempt < r.Attempts && causeOf(err).Code == sqlite3.ErrBusy; attempt++ {
		result, err = idioms[r.Idiom](r)
	}
	if err != nil {
		result = message{"error": err.Error(), "code": int(causeOf(err).ExtendedCode)}
	}
	result["token"] = r.Token
	say(result)
}

func open(option string) *sql.DB {
	name, separator := os.Getenv("DATABASE"), "?"
	if strings.Contains(name, "?") {
		separator = "&"
	}
	pool, err := sql.Open("with_work", name+separator+option)
	check(err)
	pool.SetMaxOpenConns(concurrency)
	check(pool.Ping())
	return pool
}

func main() {
	if extension := os.Getenv("EXTENSION"); extension != "" {
		sql.Register("boot", &sqlite3.SQLiteDriver{Extensions: []string{extension}})
		boot, err := sql.Open("boot", ":memory:")
		check(err)
		defer boot.Close()
		_, err = boot.Exec(os.Getenv("START"))
		check(err)
	}
	sql.Register("with_work", &sqlite3.SQLiteDriver{ConnectHook: func(conn *sqlite3.SQLiteConn) error { return conn.RegisterFunc("work", work, false) }})
	db, immediate, reader = open("_txlock=deferred"), open("_txlock=immediate"), open("_query_only=true")

	var names []string
	for name := range idioms {
		names = append(names, name)
	}
	say(message{"idioms": names, "concurrency": concurrency})
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var r request
		check(input.Decode(&r))
		go answer(r)
	}
}
