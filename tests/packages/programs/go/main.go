//go:build cgo

// A user of the Go package, as node 1 of three. See tests/packages/languages.py.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	hiqlite "github.com/libhiqlite/hiqlite-go"
	sqlite3 "github.com/mattn/go-sqlite3"
)

var (
	answers = bufio.NewScanner(os.Stdin)
	ctx     = context.Background()
)

func ask(request string) string {
	fmt.Println("?", request)
	answers.Scan()
	return answers.Text()
}

func equal(got, wanted any) {
	if got != wanted {
		log.Panicf("got %v, wanted %v", got, wanted)
	}
}

func must[T any](value T, err error) T {
	equal(err, nil)
	return value
}

func failed(err error, code hiqlite.Code, outcome hiqlite.Outcome) {
	if hiqlite.CodeOf(err) != code || hiqlite.OutcomeOf(err) != outcome {
		log.Panicf("%v: got %v and outcome %v, wanted %v and %v", err, hiqlite.CodeOf(err), hiqlite.OutcomeOf(err), code, outcome)
	}
}

func insertFenced(db *sql.DB, lock *hiqlite.Lock, value string) error {
	tx := must(db.Begin())
	equal(lock.Fence(ctx, tx), nil)
	must(tx.Exec("INSERT INTO t VALUES (?)", value))
	return tx.Commit()
}

func locks(db *sql.DB) {
	lock := must(hiqlite.AcquireLock(ctx, "a", 0))
	equal(ask("sql SELECT hql_try_lock('a')"), "null")
	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err := hiqlite.AcquireLock(brief, "a", 0)
	equal(err, context.DeadlineExceeded)
	next := make(chan *hiqlite.Lock)
	go func() { next <- must(hiqlite.AcquireLock(ctx, "a", 0)) }()
	ask("until SELECT waiting FROM hql_locks WHERE key = 'a'")
	equal(lock.Renew(ctx, 0), nil)
	equal(must(lock.Held(ctx)), true)
	equal(insertFenced(db, lock, "fenced"), nil)
	equal(lock.Release(), nil)
	equal(lock.Release(), nil)
	second := <-next
	equal(second.Token() > lock.Token(), true)
	equal(second.Release(), nil)

	func() {
		defer func() { equal(recover(), "on purpose") }()
		hiqlite.WithLock(ctx, "a", 0, func(*hiqlite.Lock) error { panic("on purpose") })
	}()
	equal(ask("sql SELECT count(*) FROM hql_locks"), "0")

	expire := func(*hiqlite.Lock) error { ask("until SELECT count(*) = 0 FROM hql_locks"); return nil }
	failed(hiqlite.WithLock(ctx, "b", time.Nanosecond, expire), hiqlite.CodeLockLost, hiqlite.OutcomeNone)
	err = hiqlite.WithLock(ctx, "b", time.Nanosecond, func(lost *hiqlite.Lock) error {
		expire(lost)
		equal(must(lost.Held(ctx)), false)
		failed(lost.Renew(ctx, 0), hiqlite.CodeLockLost, hiqlite.OutcomeNone)
		return insertFenced(db, lost, "late")
	})
	failed(err, hiqlite.CodeFenced, hiqlite.OutcomeNotApplied)
	equal(strings.Contains(err.Error(), "HQL_LOCK_LOST"), true)
	equal(ask("sql SELECT group_concat(v) FROM t"), `"fenced"`)
}

func withoutAQuorum(db *sql.DB) {
	fresh := must(hiqlite.OpenWith("app.db", hiqlite.Options{Consistency: "linearizable"}))
	fresh.SetMaxOpenConns(1)
	must(fresh.Exec("PRAGMA busy_timeout = 0"))
	lock := must(hiqlite.AcquireLock(ctx, "c", 0))
	tx := must(db.Begin())
	must(tx.Exec("INSERT INTO t VALUES ('in doubt')"))
	ask("cut")
	err := tx.Commit()
	failed(err, hiqlite.CodeUnknownOutcome, hiqlite.OutcomeUnknown)
	equal(err.(sqlite3.Error).Code, sqlite3.ErrIoErr)
	_, err = db.Exec("PRAGMA busy_timeout = 0; INSERT INTO t VALUES ('refused')")
	equal(hiqlite.OutcomeOf(fmt.Errorf("wrapped: %w", err)), hiqlite.OutcomeNotApplied)
	equal(db.QueryRow("SELECT count(*) FROM t").Scan(new(int)), nil)
	failed(fresh.QueryRow("SELECT count(*) FROM t").Scan(new(int)), hiqlite.CodeNoQuorum, hiqlite.OutcomeNotApplied)
	failed(lock.Release(), hiqlite.CodeLockLost, hiqlite.OutcomeNone)
	ask("heal")
}

func main() {
	equal(must(hiqlite.Start(os.Args[1])), 1)
	db := must(hiqlite.Open("app.db"))
	must(db.Exec("SELECT hql_wait_healthy(); CREATE TABLE t(v UNIQUE)"))
	if must(hiqlite.Open("plain#.db")).Ping() == nil {
		log.Panic("a wrong name was opened")
	}
	failed(must(hiqlite.OpenWith("app.db", hiqlite.Options{Pipeline: "fast"})).Ping(), hiqlite.CodeArgument, hiqlite.OutcomeNone)
	_, err := db.Exec("INSERT INTO t VALUES (1), (1)")
	failed(err, 0, hiqlite.OutcomeNone)
	failed(errors.New("another"), 0, hiqlite.OutcomeNone)
	failed(sqlite3.Error{Code: sqlite3.ErrIoErr, ExtendedCode: 19978}, hiqlite.CodeCommitted, hiqlite.OutcomeCommitted)
	equal(hiqlite.CodeFenced.String(), "HQL_FENCED")
	locks(db)
	withoutAQuorum(db)
}
