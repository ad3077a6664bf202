"""The tables and statements of the write benchmarks, and a plain SQLite file that has them."""
