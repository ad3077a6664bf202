//go:build cgo

package hiqlite

import (
	"errors"

	sqlite3 "github.com/mattn/go-sqlite3"
)

// extendedCode returns SQLite's extended result code, or zero.
func extendedCode(err error) int {
	var failure sqlite3.Error
	if errors.As(err, &failure) {
		return int(failure.ExtendedCode) | int(failure.Code)
	}
	return 0
}
