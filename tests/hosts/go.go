// go get github.com/mattn/go-sqlite3
package main

import (
	"bufio"
	"database/sql"
	"fmt"
	"log"
	"os"

	sqlite3 "github.com/mattn/go-sqlite3"
)

func main() {
	sql.Register("sqlite3_hiqlite", &sqlite3.SQLiteDriver{Extensions: []string{"./libhiqlite"}})
	boot, err := sql.Open("sqlite3_hiqlite", ":memory:")
	check(err)
	var node int
	check(boot.QueryRow("SELECT hql_start()").Scan(&node))

	db, err := sql.Open("sqlite3", "file:app.db?vfs=hiqlite")
	check(err)
	_, err = db.Exec("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)")
	check(err)
	_, err = db.Exec("INSERT INTO t(name) VALUES (?)", "from Go")
	check(err)
	var version string
	var rows int
	check(db.QueryRow("SELECT sqlite_version(), count(*) FROM t").Scan(&version, &rows))
	fmt.Printf("SQLite %s, rows %d\n", version, rows)

	// Each line of the input is a query. Print its value, or its error.
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var value string
		if err := db.QueryRow(input.Text()).Scan(&value); err != nil {
			value = err.Error()
		}
		fmt.Println(value)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
