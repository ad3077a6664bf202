module user

go 1.21

require (
	github.com/libhiqlite/hiqlite-go v0.0.0
	github.com/mattn/go-sqlite3 v1.14.28
)

replace github.com/libhiqlite/hiqlite-go => ../../../../packages/go
