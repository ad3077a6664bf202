"""Statements that never end, or need all memory."""


# Each of these tables is the one before, joined with itself: SQLite's compiler makes 2^29 copies of the first.
MEMORY_BOMB = "WITH t0(x) AS (SELECT 1), " + ", ".join(
    f"t{i}(x) AS (SELECT a.x FROM t{i - 1} a, t{i - 1} b LIMIT 1)" for i in range(1, 30)) + " SELECT x FROM t29"
# Half an hour inside one call of a function, which asks nobody whether it may go on.
ENDLESS = "SELECT printf('%.*c', 20000000, 'a') LIKE '%' || printf('%.*c', 40000, 'a') || 'b'"
