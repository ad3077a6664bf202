// See btree.h.
#include "server/changes/btree.h"

#include <string>

namespace changes {

using base::ByteView;
using base::Code;
using base::Result;

namespace {

constexpr std::size_t kFileHeader = 100;  // in page 1, before the header of its b-tree
constexpr std::size_t kEncodingAt = 56;

// How much of a payload stays in the page: sqlite.org/fileformat2.html, "Cell Payload Overflow Pages".
std::uint64_t local_size(std::uint64_t size, std::uint32_t usable, PageKind kind) {
  const std::uint64_t most = kind == PageKind::kTableLeaf ? usable - 35 : (usable - 12) * 64 / 255 - 23;
  if (size <= most) return size;
  const std::uint64_t least = (usable - 12) * 32 / 255 - 23;
  const std::uint64_t some = least + (size - least) % (usable - 4);
  return some <= most ? some : least;
}

}  // namespace

std::uint16_t load_be16(const std::byte* at) { return __builtin_bswap16(base::load_u16(at)); }

base::Error bad_page(PageNo page, const char* what) {
  return base::make_error(Code::kCorrupt, "page " + std::to_string(page) + " of the database " + what);
}

std::optional<std::uint64_t> read_varint(ByteView& bytes) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < 9 && i < bytes.size(); ++i) {
    const auto next = std::to_integer<std::uint64_t>(bytes[i]);
    value = i == 8 ? value << 8 | next : value << 7 | (next & 0x7F);
    if (i < 8 && (next & 0x80) != 0) continue;
    bytes = bytes.subspan(i + 1);
    return value;
  }
  return std::nullopt;
}

Result<Form> form_of(ByteView first_page) {
  if (first_page.size() < 512) return bad_page(1, "is too short");
  Form form;
  form.page_size = static_cast<std::uint32_t>(first_page.size());
  form.usable = form.page_size - std::to_integer<std::uint32_t>(first_page[20]);
  form.encoding = base::load_be32(&first_page[kEncodingAt]);
  if (form.encoding == 0) form.encoding = 1;  // nothing was created yet
  if (form.usable < 480 || form.encoding > 3) return bad_page(1, "has no header of SQLite");
  return form;
}

Result<BtreePage> BtreePage::read(PageNo page, ByteView image, const Form& form) {
  BtreePage out;
  out.page_ = page;
  out.image_ = image.first(form.usable);
  out.form_ = form;
  const std::size_t header = page == 1 ? kFileHeader : 0;
  const auto kind = std::to_integer<std::uint8_t>(image[header]);
  if (kind != 2 && kind != 5 && kind != 10 && kind != 13) return bad_page(page, "is no page of a table or index");
  out.kind_ = static_cast<PageKind>(kind);
  out.count_ = load_be16(&image[header + 3]);
  out.pointers_ = header + (out.interior() ? 12 : 8);
  if (out.interior()) out.last_child_ = base::load_be32(&image[header + 8]);
  if (out.pointers_ + 2 * out.count_ > form.usable) return bad_page(page, "has more cells than fit");
  return out;
}

Result<Cell> BtreePage::cell(std::size_t number) const {
  const std::size_t offset = load_be16(&image_[pointers_ + 2 * number]);
  if (offset < pointers_ || offset + 4 > image_.size()) return bad_page(page_, "has a cell outside of it");
  const ByteView begin = image_.subspan(offset);
  ByteView rest = begin;
  Cell cell;
  if (interior()) {
    cell.child = base::load_be32(rest.data());
    rest = rest.subspan(4);
  }
  if (kind_ != PageKind::kTableInterior) {
    const auto size = read_varint(rest);
    if (!size || *size > UINT32_MAX) return bad_page(page_, "has a cell without a size");
    cell.size = *size;
  }
  if (kind_ == PageKind::kTableLeaf || kind_ == PageKind::kTableInterior) {
    const auto rowid = read_varint(rest);
    if (!rowid) return bad_page(page_, "has a cell without a rowid");
    cell.rowid = static_cast<std::int64_t>(*rowid);
  }
  if (kind_ != PageKind::kTableInterior) {
    const std::uint64_t local = local_size(cell.size, form_.usable, kind_);
    const std::size_t needed = local + (local < cell.size ? 4 : 0);
    if (needed > rest.size()) return bad_page(page_, "has a cell that leaves it");
    cell.local = rest.first(local);
    if (local < cell.size) cell.overflow = base::load_be32(&rest[local]);
    rest = rest.subspan(needed);
  }
  cell.bytes = begin.first(begin.size() - rest.size());
  return cell;
}

Result<std::vector<PageNo>> BtreePage::children() const {
  std::vector<PageNo> out;
  out.reserve(count_ + 1);
  for (std::size_t i = 0; i < count_; ++i) {
    HQL_ASSIGN(each, cell(i));
    out.push_back(each.child);
  }
  out.push_back(last_child_);
  return out;
}

}  // namespace changes
