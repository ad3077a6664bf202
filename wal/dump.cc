// dump and verify: print and check a log directory, for people and for scripts. Read-only. They continue after damage.
#include <algorithm>

#include "base/text/hex.h"
#include "wal/format1.h"
#include "wal/recovery.h"

namespace wal {

namespace {

using Line = std::function<void(const std::string&)>;

std::string id_text(LogId id) { return std::to_string(id.term.value) + ":" + std::to_string(id.index.value); }

const char* kind_text(base::EntryKind kind) {
  switch (kind) {
    case base::EntryKind::kNoop:
      return "noop";
    case base::EntryKind::kConfig:
      return "config";
    case base::EntryKind::kData:
      return "data";
  }
  return "unknown";
}

std::string flags_text(std::uint8_t flags) {
  std::string text;
  const auto add = [&](std::uint8_t flag, const char* name) {
    if (flags & flag) text += (text.empty() ? "" : ",") + std::string(name);
  };
  add(kFlagFirst, "first");
  add(kFlagLast, "last");
  add(kFlagSeal, "seal");
  add(kFlagEcho, "echo");
  return text.empty() ? "-" : text;
}

std::string time_text(base::Micros time) { return " time=" + std::to_string(time); }

std::string hard_state_text(ByteView bytes) { return bytes.empty() ? "" : " hard_state=" + base::hex(bytes); }

void dump_header(const SegmentHeader& header, const Line& line) {
  line("  header sequence=" + std::to_string(header.sequence) + " size=" + std::to_string(header.segment_size) +
       " salt=" + base::hex16(header.salt) + " first_lsn=" + std::to_string(header.first_lsn.value) +
       " cluster=" + base::hex16(header.identity.cluster) + " node=" + std::to_string(header.identity.node.value) +
       " incarnation=" + base::hex16(header.identity.incarnation.value) +
       (header.start == SegmentStart::kInsideAppend ? " inside_append" : "") +
       (header.settled_from ? " settled_from=" + std::to_string(header.settled_from.value) : "") +
       (header.rebased_from ? " rebased_from=" + std::to_string(header.rebased_from.value) : "") +
       " last=" + id_text(header.last) + " floor=" + id_text(header.floor) + time_text(header.floor_time) +
       (header.known != LogId{} ? " known=" + id_text(header.known) : "") + hard_state_text(header.hard_state));
}

void dump_record(const Record& record, const Line& line) {
  const RecordHeader& header = record.header;
  std::string text = std::string("    ") + to_string(header.type);
  switch (header.type) {
    case RecordType::kHardState:
      text += " bytes=" + base::hex(record.payload);
      break;
    case RecordType::kTruncate:
      text += " from=" + std::to_string(header.index.value);
      break;
    case RecordType::kFloor:
    case RecordType::kReset:
      text += " at=" + id_text({header.term, header.index}) + time_text(header.time);
      break;
    case RecordType::kEntry:
    case RecordType::kFirst:
    case RecordType::kMiddle:
    case RecordType::kLast:
      text += " id=" + id_text({header.term, header.index}) + time_text(header.time) +
              " kind=" + kind_text(header.kind) + " length=" + std::to_string(header.length) +
              " total=" + std::to_string(header.total);
      break;
  }
  line(text);
}

// Prints the batches of one segment, and one line for each run of blocks without a batch.
base::Status dump_batches(base::File& file, const SegmentHeader& segment, const Layout& layout, const Line& line) {
  HQL_ASSIGN(size, file.size());
  WindowReader reader(file);
  std::uint64_t bad_from = 0;
  const auto end_of_bad = [&](std::uint64_t offset, const char* what) {
    if (bad_from != 0) line("  offset=" + std::to_string(bad_from) + " " + std::to_string(offset - bad_from) + what);
    bad_from = 0;
  };
  for (std::uint64_t offset = kDataStart; offset < size;) {
    HQL_ASSIGN(block, reader.view(offset, kBlockSize));
    const auto header = layout.batch_header(block);
    if (!header || !is_at(*header, segment, offset)) {
      if (bad_from == 0) bad_from = offset;
      offset += kBlockSize;
      continue;
    }
    end_of_bad(offset, " bytes without a batch: damage, if the next batch is counted");
    const std::uint64_t length = align_up(header->length, kBlockSize);
    HQL_ASSIGN(batch, reader.view(offset, length));
    const auto records = decode_records(*header, batch, layout);
    line("  offset=" + std::to_string(offset) + " batch lsn=" + std::to_string(header->lsn.value) +
         " durable_through=" + std::to_string(header->durable_through.value) +
         " length=" + std::to_string(header->length) + " flags=" + flags_text(header->flags) +
         " last=" + id_text(header->last) + (records ? "" : " BAD: torn or rotten"));
    if (!records) {
      offset += kBlockSize;
      continue;
    }
    for (const Record& record : *records) dump_record(record, line);
    offset += length;
  }
  end_of_bad(size, " bytes without a batch of this segment up to the end");
  return base::ok();
}

base::Status dump_segment(base::Env& env, const std::string& path, const Layout& layout, const Line& line) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kReadOnly));
  HQL_ASSIGN(size, file->size());
  line("segment " + path + " bytes=" + std::to_string(size));
  std::optional<SegmentHeader> header;
  for (std::uint64_t offset = 0; offset < kDataStart; offset += kBlockSize) {
    Bytes block(kBlockSize);
    HQL_ASSIGN(count, file->read(offset, block));
    auto decoded = layout.segment_header(ByteView(block).first(count));
    if (!decoded) {
      line("  offset=" + std::to_string(offset) + " BAD: " + decoded.error().message);
    } else if (!header) {
      header = std::move(*decoded);
    }
  }
  if (!header) return base::ok();
  dump_header(*header, line);
  return dump_batches(*file, *header, layout, line);
}

}  // namespace

base::Status dump(base::Env& env, const std::string& dir, const Line& line) {
  HQL_ASSIGN(names, env.list(dir));
  HQL_ASSIGN(format1, is_format1_log(env, dir));
  const Layout& layout = format1 ? kFormat1Layout : kLayout;
  if (format1) line("log format=1");
  bool any = false;
  const std::string prefix = dir + "/";
  for (const std::string& name : names) {
    const std::string path = prefix + name;
    if (!sequence_of(name)) {
      line("file " + path + ": not a live segment");
      continue;
    }
    any = true;
    HQL_TRY(dump_segment(env, path, layout, line));
  }
  if (!any) return base::make_error(base::Code::kNotFound, dir + " holds no log segment");
  HQL_ASSIGN(recovery, recover(env, dir, {}, RecoverMode::kReadOnly, layout));
  for (const std::string& remark : recovery.remarks) line("remark " + remark);
  const LogState& state = recovery.state;
  line("log floor=" + id_text(state.floor) + " last=" + id_text(state.index.last()) +
       hard_state_text(state.hard_state));
  line("next_lsn=" + std::to_string(recovery.next_lsn.value) + (recovery.sealed ? " sealed" : "") +
       (recovery.damage ? " DAMAGED: " + recovery.damage->where : ""));
  return base::ok();
}

base::Status verify(base::Env& env, const std::string& dir) {
  HQL_ASSIGN(format1, is_format1_log(env, dir));
  const Layout& layout = format1 ? kFormat1Layout : kLayout;
  HQL_ASSIGN(recovery, recover(env, dir, {}, RecoverMode::kReadOnly, layout));
  const auto corrupt = [](const std::string& text) { return base::make_error(base::Code::kCorrupt, text); };
  if (recovery.damage) return corrupt(recovery.damage->where);
  if (!recovery.remarks.empty()) return corrupt(recovery.remarks.front());
  // Recovery checks every record but keeps only the places of the
  // entries. So read each entry back through its place, as the log would.
  SegmentStore store(env, dir, kSegmentSizeMin, 0);
  const EntryIndex& index = recovery.state.index;
  for (Index at = index.first_index(); at <= index.last_index(); at = at.next()) {
    HQL_ASSIGN(entry, read_entry(store, recovery.segments, at, index.at(at), layout));
    if (entry.id.index != at) return corrupt("entry " + std::to_string(at.value) + " is not where the index says");
  }
  return base::ok();
}

base::Result<base::SharedBytes> last_configuration(base::Env& env, const std::string& dir) {
  HQL_ASSIGN(recovery, recover(env, dir, {}, RecoverMode::kReadOnly, kLayout));
  if (recovery.damage) return base::make_error(base::Code::kCorrupt, recovery.damage->where);
  SegmentStore store(env, dir, kSegmentSizeMin, 0);
  const EntryIndex& index = recovery.state.index;
  base::SharedBytes last;
  for (Index at = index.first_index(); at <= index.last_index(); at = at.next()) {
    if (index.at(at).kind != base::EntryKind::kConfig) continue;
    HQL_ASSIGN(entry, read_entry(store, recovery.segments, at, index.at(at)));
    last = entry.payload;
  }
  return last;
}

}  // namespace wal
