//go:build !cgo

package hiqlite

// Without cgo the driver compiles, but opens nothing and has no error type.
func extendedCode(error) int { return 0 }
