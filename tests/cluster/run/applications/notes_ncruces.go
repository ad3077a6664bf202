// The service of go/notes.go with ncruces/go-sqlite3, which has a VFS of its own and needs no C. test_mount_programs.py runs it.
//
// JOURNAL_MODE names the journal mode of all connections. GET /version reports the mode that a connection really has.
package main

import (
	"database/sql"
	"encoding/json"
	"log"
	"net/http"
	"os"

	_ "github.com/ncruces/go-sqlite3/driver"
)

// The query returns one JSON text.
func answer(response http.ResponseWriter, db *sql.DB, query string) {
	var text []byte
	if err := db.QueryRow(query).Scan(&text); err != nil {
		http.Error(response, err.Error(), http.StatusInternalServerError)
	} else if err := json.NewEncoder(response).Encode(json.RawMessage(text)); err != nil {
		log.Print(err)
	}
}

func main() {
	db, err := sql.Open("sqlite3", "file:notes.db?_pragma=busy_timeout(60000)&_pragma=journal_mode("+os.Getenv("JOURNAL_MODE")+")")
	if err != nil {
		log.Fatal(err)
	}
	if os.Args[1] == "migrate" {
		if _, err := db.Exec("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)"); err != nil {
			log.Fatal(err)
		}
		return
	}
	http.HandleFunc("GET /version", func(response http.ResponseWriter, _ *http.Request) {
		answer(response, db, "SELECT json_array(sqlite_version())")
	})
	http.HandleFunc("GET /notes", func(response http.ResponseWriter, _ *http.Request) {
		answer(response, db, "SELECT json_group_array(text) FROM notes")
	})
	// Concurrent requests get different connections of the pool.
	http.HandleFunc("POST /notes", func(response http.ResponseWriter, request *http.Request) {
		if _, err := db.Exec("INSERT INTO notes (text) VALUES (?)", request.FormValue("text")); err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
		} else {
			response.WriteHeader(http.StatusCreated)
		}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], nil))
}
