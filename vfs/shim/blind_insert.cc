// Reads the output of EXPLAIN (https://sqlite.org/opcode.html). The programs come from sqlite3Insert() and
// sqlite3GenerateConstraintChecks() in SQLite's insert.c. An instruction that is not listed here makes the statement not blind, so a new
// version of SQLite can cost speed but not safety.
#include "vfs/shim/blind_insert.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/sqlite_handle.h"
#include "vfs/shim/running_statement.h"

namespace vfs {
namespace {

// A longer statement takes more time to compile again than it can save.
constexpr std::size_t kSqlSizeMax = std::size_t{64} << 10;
// OPFLAG_ISNOOP: this Insert only calls the pre-update hook.
constexpr int kInsertIsNoop = 0x40;

struct Instruction {
  std::string opcode;
  int p1 = 0;
  int p2 = 0;
  int p3 = 0;
  std::string p4;
  int p5 = 0;
};
using Program = std::vector<Instruction>;

// Whether `word` is in `list`, whose words each have a space on both sides.
bool is_in(std::string_view list, std::string_view word) {
  if (word.empty()) return false;
  for (std::size_t at = list.find(word, 1); at != std::string_view::npos; at = list.find(word, at + 1)) {
    if (list[at - 1] == ' ' && list.substr(at + word.size()).starts_with(' ')) return true;
  }
  return false;
}

// The instructions that touch no b-tree, by which of their operands are registers.
struct Computation {
  bool p1;
  bool p2;
  bool p3;
  std::string_view opcodes;
};
constexpr Computation kComputations[] = {
    {false, false, false, " Goto Init Close Once Noop Explain ElseEq ElseNotEq TableLock Abortable ReleaseReg "},
    {true, false, false,
     " SoftNull Affinity TypeCheck Yield InitCoroutine EndCoroutine If IfNot IsNull NotNull Cast RealAffinity "
     "AddImm Gosub Return"
     " DecrJumpZero ClrSubtype "},
    {false, true, false, " Variable Integer Int64 Real String8 String Blob BeginSubrtn "},
    {false, false, true, " Halt HaltIfNull "},
    {true, true, false, " SCopy Not BitNot IsTrue "},
    {true, false, true, " Eq Ne Lt Le Gt Ge "},
    {false, true, true, " Null "},
    {true, true, true,
     " Add Subtract Multiply Divide Remainder Concat BitAnd BitOr ShiftLeft ShiftRight And Or ZeroOrNull "},
};

// AUTOINCREMENT loads its counter from sqlite_sequence and stores it there (sqlite3AutoincrementBegin, autoIncrementEnd).
constexpr std::array<std::string_view, 14> kLoadCounter = {"OpenRead", "String8", "Null",    "Rewind", "Column",
                                                           "Ne",       "Rowid",   "Column",  "AddImm", "Copy",
                                                           "Goto",     "Next",    "Integer", "Close"};
constexpr std::size_t kLoadCounterColumn = 7;  // the instruction that reads the counter
constexpr std::array<std::string_view, 7> kStoreCounter = {"Le",         "OpenWrite", "NotNull", "NewRowid",
                                                           "MakeRecord", "Insert",    "Close"};

bool starts_with(std::span<const Instruction> rest, std::span<const std::string_view> opcodes) {
  return rest.size() >= opcodes.size() &&
         std::equal(opcodes.begin(), opcodes.end(), rest.begin(),
                    [](std::string_view opcode, const Instruction& step) { return step.opcode == opcode; });
}

// Removes both. No expression can name the counter's register, so a subquery on sqlite_sequence stays in the program.
void remove_autoincrement(Program& program) {
  const auto raise =
      std::find_if(program.begin(), program.end(), [](const Instruction& step) { return step.opcode == "MemMax"; });
  if (raise == program.end()) return;
  const int counter = raise->p1;
  program.erase(raise);
  for (auto at = program.begin(); at != program.end();) {
    const std::span<const Instruction> rest(at, program.end());
    if (starts_with(rest, kLoadCounter) && rest[kLoadCounterColumn].p3 == counter) {
      at = program.erase(at, at + kLoadCounter.size());
    } else if (starts_with(rest, kStoreCounter) && rest[0].p3 == counter) {
      at = program.erase(at, at + kStoreCounter.size());
    } else {
      ++at;
    }
  }
}

// A collation may be the host's, whatever its name is. Keys without one are compared as bytes.
// P4 of an index is "k(2,NOCASE,-N.)": a collation, or none, for each column. P4 of a comparison is "NOCASE-8".
bool names_collation(const Instruction& step) {
  const std::string_view p4 = step.p4;
  if (is_in(" Eq Ne Lt Le Gt Ge ", step.opcode)) return !p4.empty() && !p4.starts_with("BINARY-");
  if (!step.opcode.starts_with("Open") || !p4.starts_with("k(")) return false;
  for (std::size_t comma = p4.find(','); comma != std::string_view::npos; comma = p4.find(',', comma + 1)) {
    std::string_view name = p4.substr(comma + 1, p4.find_first_of(",)", comma + 1) - comma - 1);
    for (const std::string_view order : {"-", "N."})
      if (name.starts_with(order)) name.remove_prefix(order.size());
    if (!name.empty() && name != "B") return true;  // B is BINARY
  }
  return false;
}

// Judges each instruction by itself, whatever the jumps are. That is enough, since SQLite uses the cursors and the registers of the rowid
// for nothing else in the same program.
class Judge {
 public:
  Blindness judge(const Program& program) {
    if (!std::all_of(program.begin(), program.end(), [&](const Instruction& step) { return learn(step); }))
      return Blindness::kNone;
    if (!std::all_of(program.begin(), program.end(), [&](const Instruction& step) { return allows(step); }))
      return Blindness::kNone;
    const auto looks_up_key = [](const Instruction& step) { return step.opcode == "NoConflict"; };
    const bool without_rowid = rowid_ == 0;
    return without_rowid || std::any_of(program.begin(), program.end(), looks_up_key) ? Blindness::kButForKeys
                                                                                      : Blindness::kWhole;
  }

 private:
  enum class Cursor : std::uint8_t { kTable, kIndex, kEphemeral };

  // Finds the cursors and the registers that hold the new rowid.
  bool learn(const Instruction& step) {
    if (step.opcode == "OpenWrite")
      return cursors_.emplace(step.p1, step.p4.starts_with("k(") ? Cursor::kIndex : Cursor::kTable).second;
    if (step.opcode == "OpenEphemeral")
      return cursors_.emplace(step.p1, Cursor::kEphemeral).first->second == Cursor::kEphemeral;
    if (step.opcode == "NewRowid") {
      if (rowid_ != 0) return false;
      rowid_ = step.p2;
      rowids_.insert(rowid_);
    }
    if (step.opcode == "IntCopy") rowids_.insert(step.p2);  // into the key of an index
    return true;
  }

  [[nodiscard]] bool is(int cursor, Cursor kind) const {
    const auto found = cursors_.find(cursor);
    return found != cursors_.end() && found->second == kind;
  }
  [[nodiscard]] bool has_rowid(int first, int count = 1) const {
    const auto found = rowids_.lower_bound(first);
    return found != rowids_.end() && *found < first + count;
  }
  // P3 and P4 of a lookup are a range of registers, or one register with a record.
  [[nodiscard]] bool key_has_rowid(const Instruction& step) const {
    int count = 0;
    std::from_chars(step.p4.data(), step.p4.data() + step.p4.size(), count);
    return has_rowid(step.p3, std::max(count, 1));
  }

  [[nodiscard]] bool allows(const Instruction& step) const {
    const std::string_view opcode = step.opcode;
    if (names_collation(step)) return false;
    for (const Computation& kind : kComputations) {
      if (!is_in(kind.opcodes, opcode)) continue;
      return !(kind.p1 && has_rowid(step.p1)) && !(kind.p2 && has_rowid(step.p2)) && !(kind.p3 && has_rowid(step.p3));
    }
    if (opcode == "Copy") return !has_rowid(step.p1, step.p3 + 1) && !has_rowid(step.p2, step.p3 + 1);
    if (opcode == "Move") return !has_rowid(step.p1, step.p3) && !has_rowid(step.p2, step.p3);
    if (opcode == "IntCopy") return step.p1 == rowid_;
    if (opcode == "MakeRecord") return rowid_ < step.p1 || rowid_ >= step.p1 + step.p2;
    return allows_on_btree(step);
  }

  [[nodiscard]] bool allows_on_btree(const Instruction& step) const {
    const std::string_view opcode = step.opcode;
    if (opcode == "Transaction") return step.p1 == 0;  // the main database
    if (opcode == "OpenWrite") return step.p3 == 0;
    if (opcode == "NewRowid") return is(step.p1, Cursor::kTable);
    if (opcode == "Insert") return is(step.p1, Cursor::kTable) ? step.p3 == rowid_ : (step.p5 & kInsertIsNoop) != 0;
    if (opcode == "IdxInsert") return is(step.p1, Cursor::kIndex) || is(step.p1, Cursor::kEphemeral);
    if (opcode == "NoConflict") return is(step.p1, Cursor::kIndex) && !key_has_rowid(step);
    // After a literal NULL for the rowid. The new rowid is never found.
    if (opcode == "NotExists") return is(step.p1, Cursor::kTable) && step.p3 == rowid_;
    // The list of an IN operator.
    if (opcode == "Found" || opcode == "NotFound") return is(step.p1, Cursor::kEphemeral) && !key_has_rowid(step);
    return is_in(" OpenEphemeral Rewind Next Column NullRow ", opcode) && is(step.p1, Cursor::kEphemeral);
  }

  std::map<int, Cursor> cursors_;
  int rowid_ = 0;         // the register of the new rowid; registers start at 1
  std::set<int> rowids_;  // that one and its copies
};

// Empty after an error, or if another statement follows.
Program explain(sqlite3* db, const char* sql) {
  const std::string text = std::string("EXPLAIN ") + sql;
  sqlite3_stmt* raw = nullptr;
  const char* tail = nullptr;
  // To connect a virtual table would run its code, which reads pages.
  const int prepared = sqlite3_prepare_v3(db, text.c_str(), -1, SQLITE_PREPARE_NO_VTAB, &raw, &tail);
  const base::Compiled row(raw);
  if (prepared != SQLITE_OK || *skip_space(tail) != '\0') return {};
  Program program;
  int rc = SQLITE_OK;
  while ((rc = sqlite3_step(raw)) == SQLITE_ROW) {
    program.push_back({base::column_text(raw, 1), sqlite3_column_int(raw, 2), sqlite3_column_int(raw, 3),
                       sqlite3_column_int(raw, 4), base::column_text(raw, 5), sqlite3_column_int(raw, 6)});
    if (sqlite3_errcode(db) == SQLITE_NOMEM) return {};  // a text is missing
  }
  if (rc != SQLITE_DONE) return {};
  return program;
}

// Sets whether a connection enforces foreign keys, until the end of the scope.
class ForeignKeys {
 public:
  ForeignKeys(sqlite3* db, int wanted) : db_(db) {
    sqlite3_db_config(db_, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &before_);
    sqlite3_db_config(db_, SQLITE_DBCONFIG_ENABLE_FKEY, wanted, static_cast<int*>(nullptr));
  }
  ForeignKeys(const ForeignKeys&) = delete;
  ForeignKeys& operator=(const ForeignKeys&) = delete;
  ~ForeignKeys() { sqlite3_db_config(db_, SQLITE_DBCONFIG_ENABLE_FKEY, before_, static_cast<int*>(nullptr)); }

 private:
  sqlite3* db_;
  int before_ = 0;
};

}  // namespace

Blindness blindness_of(sqlite3* db, const char* sql, bool foreign_keys) {
  if (db == nullptr || sql == nullptr) return Blindness::kNone;
  // Compile nothing else: a pragma acts when it is compiled, also behind EXPLAIN.
  sql = skip_space(sql);
  if (!begins_with(sql, "INSERT")) return Blindness::kNone;
  if (strnlen(sql, kSqlSizeMax + 1) > kSqlSizeMax) return Blindness::kNone;
  const ForeignKeys enforced(db, foreign_keys ? 1 : 0);
  Program program = explain(db, sql);
  if (program.empty()) return Blindness::kNone;
  remove_autoincrement(program);
  return Judge().judge(program);
}

}  // namespace vfs
