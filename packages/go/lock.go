package hiqlite

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"time"
)

// SQLite before 3.41 cannot interrupt a wait, so the context is checked at least this often.
const waitMax = time.Second

// Lock is a lock of the cluster. It is not reentrant. Each has its own connection: a wait blocks nobody else, and closing it frees the lock.
type Lock struct {
	key   string
	token int64
	pool  *sql.DB
	conn  *sql.Conn
	once  sync.Once
	lost  error
}

// AcquireLock waits for a lock until ctx ends, and then returns ctx.Err(). The lock ends by itself after ttl; 0 means no limit. The caller must
// call Release.
func AcquireLock(ctx context.Context, key string, ttl time.Duration) (*Lock, error) {
	if err := startOnce(); err != nil {
		return nil, err
	}
	pool, err := sql.Open("sqlite3", ":memory:")
	if err != nil {
		return nil, err
	}
	conn, err := pool.Conn(ctx)
	if err != nil {
		pool.Close()
		return nil, err
	}
	lock := &Lock{key: key, pool: pool, conn: conn}
	var token sql.NullInt64
	for !token.Valid {
		wait := waitMax
		if deadline, limited := ctx.Deadline(); limited && time.Until(deadline) < wait {
			wait = time.Until(deadline)
		}
		if wait < 0 {
			wait = 0
		}
		if err := conn.QueryRowContext(ctx, "SELECT hql_lock(?, ?, ?)", key, milliseconds(ttl), milliseconds(wait)).Scan(&token); err != nil {
			lock.close()
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return nil, err
		}
	}
	lock.token = token.Int64
	return lock, nil
}

// WithLock runs work under a lock, and releases it even after a panic. It returns the error of work, or else that of Release.
func WithLock(ctx context.Context, key string, ttl time.Duration, work func(*Lock) error) (err error) {
	lock, err := AcquireLock(ctx, key, ttl)
	if err != nil {
		return err
	}
	defer func() {
		if lost := lock.Release(); err == nil {
			err = lost
		} else if lost != nil {
			err = fmt.Errorf("%w; %v", err, lost) // only the error of work says what was applied
		}
	}()
	return work(lock)
}

// Key returns the name of the lock.
func (lock *Lock) Key() string { return lock.key }

// Token returns the fencing token, which grows with each grant.
func (lock *Lock) Token() int64 { return lock.token }

// Fence makes tx commit only while the lock is held; else Commit fails with CodeFenced.
func (lock *Lock) Fence(ctx context.Context, tx *sql.Tx) error {
	return tx.QueryRowContext(ctx, "SELECT hql_fence(?, ?)", lock.key, lock.token).Scan(new(int))
}

// Renew sets a new time to live; 0 restarts the present one. It fails with CodeLockLost.
func (lock *Lock) Renew(ctx context.Context, ttl time.Duration) error {
	return lock.conn.QueryRowContext(ctx, "SELECT hql_lock_renew(?, ?, ?)", lock.key, lock.token, milliseconds(ttl)).Scan(new(int))
}

// Held asks a quorum whether the lock is still held.
func (lock *Lock) Held(ctx context.Context) (held bool, err error) {
	err = lock.conn.QueryRowContext(ctx, "SELECT hql_lock_check(?, ?)", lock.key, lock.token).Scan(&held)
	return held, err
}

// Release frees the lock. It fails with CodeLockLost if the lock was not held until now. A second call returns the same.
func (lock *Lock) Release() error {
	lock.once.Do(func() {
		defer lock.close()
		var held bool
		err := lock.conn.QueryRowContext(context.Background(), "SELECT hql_unlock(?, ?)", lock.key, lock.token).Scan(&held)
		what := "was lost before its release"
		if err != nil {
			// Not wrapped: a code such as CodeNoQuorum would tell the caller that its work was not applied.
			what = fmt.Sprintf("may have been lost: its release failed (%v)", err)
		}
		if !held {
			lock.lost = &Error{CodeLockLost, fmt.Sprintf("lock %q with token %d %s", lock.key, lock.token, what)}
		}
	})
	return lock.lost
}

func (lock *Lock) close() {
	lock.conn.Close()
	lock.pool.Close()
}

// milliseconds rounds away from zero, because 0 means no limit.
func milliseconds(duration time.Duration) int64 {
	whole := duration.Milliseconds()
	switch rest := duration % time.Millisecond; {
	case rest > 0:
		return whole + 1
	case rest < 0:
		return whole - 1
	}
	return whole
}
