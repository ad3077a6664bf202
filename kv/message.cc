// See message.h. docs/internals/formats.md draws the bytes.
#include "kv/message.h"

#include <memory>

namespace kv {
namespace {

constexpr std::uint64_t kTimeMax = std::uint64_t{1} << 63;

void put_version(base::Writer& out, const Version& version) {
  out.u64(version.time);
  out.varint(version.node.value);
}
Version get_version(base::Reader& in) {
  Version version;
  version.time = in.u64();
  version.node = base::NodeId{in.varint()};
  if (version.time >= kTimeMax) in.fail();
  return version;
}
std::string get_key(base::Reader& in) {
  const base::ByteView key = in.blob();
  if (key.size() > kKeySizeMax) in.fail();
  return in.ok() ? std::string(base::text_of(key)) : std::string();
}
bool get_flag(base::Reader& in) {
  const std::uint8_t flag = in.u8();
  if (flag > 1) in.fail();
  return flag == 1;
}
void put_entries(base::Writer& out, const std::vector<SharedEntry>& entries) {
  out.u32(static_cast<std::uint32_t>(entries.size()));
  for (const SharedEntry& entry : entries) put_entry(out, *entry);
}
// Calls `get` as often as the next number says. The list grows with what is really there, not with what the number promises.
template <class Get>
void repeat(base::Reader& in, Get get) {
  for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left) get();
}
std::vector<SharedEntry> get_entries(base::Reader& in) {
  std::vector<SharedEntry> entries;
  repeat(in, [&] { entries.push_back(get_entry(in)); });
  return entries;
}

// One overload for each message, in the order of the variant.
void put_body(base::Writer& out, const Write& it) {
  out.u64(it.id);
  put_entry(out, *it.entry);
}
void put_body(base::Writer& out, const WriteReply& it) {
  out.u64(it.id);
  out.u8(static_cast<std::uint8_t>(it.result));
  if (it.result == WriteReply::Result::kOlder) put_version(out, it.newer);
}
void put_body(base::Writer& out, const Read& it) {
  out.u64(it.id);
  out.text(it.key);
  put_version(out, it.have);
}
void put_body(base::Writer& out, const ReadReply& it) {
  out.u64(it.id);
  out.u8(it.whole ? 1 : 0);
  out.u8(it.entry != nullptr ? 1 : 0);
  if (it.entry != nullptr) {
    put_entry(out, *it.entry);
  } else {
    put_version(out, it.version);
  }
}
void put_body(base::Writer& out, const Scan& it) {
  out.u64(it.id);
  out.text(it.prefix);
  out.text(it.after);
  out.u32(it.limit);
}
void put_body(base::Writer& out, const ScanReply& it) {
  out.u64(it.id);
  out.u8(it.more ? 1 : 0);
  put_entries(out, it.entries);
}
void put_body(base::Writer& out, const Compare& it) {
  out.u64(it.session);
  for (const std::uint64_t digest : it.groups) out.u64(digest);
}
void put_body(base::Writer& out, const Differ& it) {
  out.u64(it.session);
  out.u8(static_cast<std::uint8_t>(it.groups.size()));
  for (const Differ::Group& group : it.groups) {
    out.u8(group.number);
    out.u64(group.owed);
    for (const std::uint64_t digest : group.digests) out.u64(digest);
  }
}
void put_body(base::Writer& out, const List& it) {
  out.u64(it.session);
  out.u32(it.step);
  put_entries(out, it.given);
  out.u32(static_cast<std::uint32_t>(it.slots.size()));
  for (const List::Slot& slot : it.slots) {
    out.u16(slot.number);
    out.u32(static_cast<std::uint32_t>(slot.items.size()));
    for (const List::Item& item : slot.items) {
      out.text(item.key);
      put_version(out, item.version);
    }
  }
}
void put_body(base::Writer& out, const Fill& it) {
  out.u64(it.session);
  out.u32(it.step);
  out.u32(it.slots);
  put_entries(out, it.given);
  out.u32(static_cast<std::uint32_t>(it.wanted.size()));
  for (const std::string& key : it.wanted) out.text(key);
}
void put_body(base::Writer& out, const Done& it) { out.u64(it.session); }

void get_body(base::Reader& in, Write& it) {
  it.id = in.u64();
  it.entry = get_entry(in);
}
void get_body(base::Reader& in, WriteReply& it) {
  it.id = in.u64();
  const std::uint8_t result = in.u8();
  if (result < 1 || result > 4) in.fail();
  it.result = static_cast<WriteReply::Result>(result);
  if (it.result == WriteReply::Result::kOlder) it.newer = get_version(in);
}
void get_body(base::Reader& in, Read& it) {
  it.id = in.u64();
  it.key = get_key(in);
  it.have = get_version(in);
}
void get_body(base::Reader& in, ReadReply& it) {
  it.id = in.u64();
  it.whole = get_flag(in);
  if (get_flag(in)) {
    it.entry = get_entry(in);
    if (it.entry != nullptr) it.version = it.entry->version;
  } else {
    it.version = get_version(in);
  }
}
void get_body(base::Reader& in, Scan& it) {
  it.id = in.u64();
  it.prefix = get_key(in);
  it.after = get_key(in);
  it.limit = in.u32();
}
void get_body(base::Reader& in, ScanReply& it) {
  it.id = in.u64();
  it.more = get_flag(in);
  it.entries = get_entries(in);
  for (std::size_t i = 1; i < it.entries.size() && in.ok(); ++i)
    if (it.entries[i]->key <= it.entries[i - 1]->key) in.fail();
  if (it.more && it.entries.empty()) in.fail();
}
void get_body(base::Reader& in, Compare& it) {
  it.session = in.u64();
  if (in.remaining() < kGroupCount * 8) return in.fail();
  for (std::size_t i = 0; i < kGroupCount; ++i) it.groups.push_back(in.u64());
}
void get_body(base::Reader& in, Differ& it) {
  it.session = in.u64();
  int last = -1;
  for (std::uint8_t left = in.u8(); left > 0 && in.ok(); --left) {
    Differ::Group& group = it.groups.emplace_back();
    group.number = in.u8();
    if (group.number >= kGroupCount || group.number <= last) return in.fail();
    last = group.number;
    group.owed = in.u64();
    for (std::uint64_t& digest : group.digests) digest = in.u64();
  }
}
void get_body(base::Reader& in, List& it) {
  it.session = in.u64();
  it.step = in.u32();
  it.given = get_entries(in);
  repeat(in, [&] {
    List::Slot& slot = it.slots.emplace_back();
    slot.number = in.u16();
    if (slot.number >= kSlotCount) return in.fail();
    repeat(in, [&] {
      List::Item& item = slot.items.emplace_back();
      item.key = get_key(in);
      item.version = get_version(in);
      if (slot.items.size() > 1 && item.key <= slot.items[slot.items.size() - 2].key) in.fail();
    });
  });
}
void get_body(base::Reader& in, Fill& it) {
  it.session = in.u64();
  it.step = in.u32();
  it.slots = in.u32();
  it.given = get_entries(in);
  repeat(in, [&] { it.wanted.push_back(get_key(in)); });
}
void get_body(base::Reader& in, Done& it) { it.session = in.u64(); }

template <std::size_t Kind = 0>
Message get_message(base::Reader& in, std::size_t kind) {
  if constexpr (Kind == std::variant_size_v<Message>) {
    in.fail();
    return {};
  } else {
    if (kind != Kind) return get_message<Kind + 1>(in, kind);
    std::variant_alternative_t<Kind, Message> body;
    get_body(in, body);
    return body;
  }
}

}  // namespace

void put_entry(base::Writer& out, const Entry& entry) {
  out.text(entry.key);
  put_version(out, entry.version);
  out.varint(entry.expires_ms);
  out.u8(entry.copies);
  out.u8(entry.removed ? 1 : 0);
  if (!entry.removed) base::put_value(out, entry.value);
}

SharedEntry get_entry(base::Reader& in) {
  auto entry = std::make_shared<Entry>();
  entry->key = get_key(in);
  entry->version = get_version(in);
  entry->expires_ms = in.varint();
  entry->copies = in.u8();
  entry->removed = get_flag(in);
  if (!entry->removed) entry->value = base::get_value(in);
  if (!is_valid(*entry)) in.fail();
  if (!in.ok()) return nullptr;
  return entry;
}

void put_header(base::Writer& out, const Header& header) {
  out.u8(kFrameVersion);
  out.u64(header.members);
  out.u64(header.wall_ms);
  out.u64(header.last);
}

void put(base::Writer& out, const Message& message) {
  out.u8(static_cast<std::uint8_t>(message.index() + 1));
  std::visit([&out](const auto& body) { put_body(out, body); }, message);
}

void put_write(base::Writer& out, std::uint64_t id, const Entry& entry) {
  out.u8(1);
  out.u64(id);
  put_entry(out, entry);
}

base::Bytes encode(const Frame& frame) {
  base::Writer out;
  put_header(out, frame.header);
  for (const Message& message : frame.messages) put(out, message);
  return out.take();
}

base::Result<Frame> decode_frame(base::ByteView bytes) {
  base::Reader in(bytes);
  const std::uint8_t version = in.u8();
  if (version != kFrameVersion)
    return base::make_error(base::Code::kProtocol, "a key/value frame of version " + std::to_string(version) +
                                                       ", this node speaks version " + std::to_string(kFrameVersion) +
                                                       ": run one version of the library on all nodes");
  Frame frame;
  frame.header.members = in.u64();
  frame.header.wall_ms = in.u64();
  frame.header.last = in.u64();
  if (frame.header.last >= kTimeMax) in.fail();
  while (in.ok() && in.remaining() > 0) {
    const std::uint8_t kind = in.u8();
    frame.messages.push_back(get_message(in, std::size_t{kind} - 1));
  }
  if (!in.ok()) return base::make_error(base::Code::kProtocol, "malformed key/value frame");
  return frame;
}

}  // namespace kv
