// Pages of SQLite's b-trees as bytes: which cells they have, and which pages they point to. The format is SQLite's (sqlite.org/fileformat2.html,
// "B-tree Pages"). Reads what a transaction left on the disk, so every offset is checked (R18). Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "pages/tx.h"

namespace changes {

using pages::PageNo;

enum class PageKind : std::uint8_t { kIndexInterior = 2, kTableInterior = 5, kIndexLeaf = 10, kTableLeaf = 13 };

struct Cell {
  std::int64_t rowid = 0;  // of a table page
  PageNo child = 0;        // of an interior page
  std::uint64_t size = 0;  // of the whole payload; 0: none, as in interior pages of tables
  base::ByteView local;    // the part of the payload that is in this page
  PageNo overflow = 0;     // where the rest begins
  base::ByteView bytes;    // all of the cell
};

// What the header of a database says about all its pages.
struct Form {
  std::uint32_t page_size = 4096;
  std::uint32_t usable = 4096;  // bytes of a page that SQLite uses
  std::uint32_t encoding = 1;   // of texts: 1 UTF-8, 2 UTF-16 little-endian, 3 UTF-16 big-endian
};
// Of page 1. kCorrupt.
base::Result<Form> form_of(base::ByteView first_page);

class BtreePage {
 public:
  // `image` must outlive this object. kCorrupt: it is no page of a b-tree.
  static base::Result<BtreePage> read(PageNo page, base::ByteView image, const Form& form);
  [[nodiscard]] PageKind kind() const { return kind_; }
  [[nodiscard]] bool interior() const { return kind_ == PageKind::kIndexInterior || kind_ == PageKind::kTableInterior; }
  [[nodiscard]] std::size_t count() const { return count_; }
  // kCorrupt.
  [[nodiscard]] base::Result<Cell> cell(std::size_t number) const;
  [[nodiscard]] PageNo last_child() const { return last_child_; }
  // Of an interior page, from the left. kCorrupt.
  [[nodiscard]] base::Result<std::vector<PageNo>> children() const;

 private:
  PageNo page_ = 0;
  base::ByteView image_;
  Form form_;
  PageKind kind_ = PageKind::kTableLeaf;
  std::size_t count_ = 0;
  std::size_t pointers_ = 0;  // where the offsets of the cells begin
  PageNo last_child_ = 0;
};

// SQLite's variable-length integer, big-endian. Nothing: the bytes end before.
std::optional<std::uint64_t> read_varint(base::ByteView& bytes);
std::uint16_t load_be16(const std::byte* at);
// A page of the database does not have the form that it should have.
base::Error bad_page(PageNo page, const char* what);

}  // namespace changes
