// A web service that keeps notes in SQLite and knows nothing of replication. test_applications.py runs it.
//
//	notes migrate    creates the table
//	notes PORT       POST /notes adds the form field "text"; GET /notes lists the notes, GET /version gives SQLite's version
package main

import (
	"database/sql"
	"encoding/json"
	"log"
	"net/http"
	"os"

	_ "github.com/mattn/go-sqlite3"
)

func list(db *sql.DB, query string) ([]string, error) {
	rows, err := db.Query(query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	texts := []string{}
	for rows.Next() {
		var text string
		if err := rows.Scan(&text); err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, rows.Err()
}

func answer(response http.ResponseWriter, db *sql.DB, query string) {
	texts, err := list(db, query)
	if err != nil {
		http.Error(response, err.Error(), http.StatusInternalServerError)
	} else if err := json.NewEncoder(response).Encode(texts); err != nil {
		log.Print(err)
	}
}

func main() {
	db, err := sql.Open("sqlite3", "file:notes.db?_journal_mode=WAL")
	if err != nil {
		log.Fatal(err)
	}
	if os.Args[1] == "migrate" {
		if _, err := db.Exec("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)"); err != nil {
			log.Fatal(err)
		}
		return
	}
	http.HandleFunc("/version", func(response http.ResponseWriter, _ *http.Request) {
		answer(response, db, "SELECT sqlite_version()")
	})
	http.HandleFunc("/notes", func(response http.ResponseWriter, request *http.Request) {
		if request.Method != http.MethodPost {
			answer(response, db, "SELECT text FROM notes")
		} else if _, err := db.Exec("INSERT INTO notes (text) VALUES (?)", request.FormValue("text")); err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
		} else {
			response.WriteHeader(http.StatusCreated)
		}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], nil))
}
