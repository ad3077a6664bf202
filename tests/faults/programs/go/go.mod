module with_go

go 1.19

require github.com/mattn/go-sqlite3 v1.14.28
