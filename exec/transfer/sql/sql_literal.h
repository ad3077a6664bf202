// SqlLiterals: writes values as SQL that gives them back exactly, in the sqlite3 shell and in /db/load. One thread.
#pragma once

#include <string_view>

#include "base/sqlite_handle.h"
#include "exec/results.h"
#include "exec/transfer/output.h"

namespace exec::transfer {

class SqlLiterals {
 public:
  // `db` shows how SQLite reads a number. It must outlive this object.
  explicit SqlLiterals(sqlite3* db) : cast_(base::compile(db, "SELECT CAST(?1 AS REAL)")) {}
  void append(Output& out, const Cell& cell) const;

 private:
  void append_real(Output& out, double value) const;
  [[nodiscard]] bool reads_back(std::string_view text, double value) const;

  const base::Compiled cast_;
};

}  // namespace exec::transfer
