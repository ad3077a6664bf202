// Asks the disk for room by writing a small file; see disk_room.h.
#include "node/storage/disk_room.h"

namespace node {
namespace {

constexpr base::Micros kAskAgain = base::kSecond;  // after the last write that was refused, and after the last question
// What a -wal grows by, and a segment of the log that nobody prepared.
constexpr std::size_t kRoomBytes = std::size_t{512} << 10;

}  // namespace

base::Error disk_is_full(const std::string& data_dir) {
  return base::make_error(
      base::Code::kFull,
      "the disk of " + data_dir +
          " is full, or this process may open no more files; writes are refused until there is room");
}

// In the log's folder, whose next start removes `.tmp` files: a process may end in between.
DiskRoom::DiskRoom(base::Env& env, base::Lane& loop, base::Lane& maintenance, const std::string& data_dir)
    : env_(env), loop_(loop), maintenance_(maintenance), data_dir_(data_dir), path_(data_dir + "/log/room.tmp") {}

void DiskRoom::tick() {
  if (met_full_.exchange(false)) {
    full_ = true;
    ask_at_ = env_.now() + kAskAgain;
  }
  if (!full_ || asking_ || env_.now() < ask_at_) return;
  asking_ = true;
  maintenance_.post([this] {
    const bool room = has_room();
    loop_.post([this, room] {
      asking_ = false;
      full_ = !room;
      ask_at_ = env_.now() + kAskAgain;
    });
  });
}

bool DiskRoom::has_room() {
  auto file = env_.open(path_, base::OpenMode::kCreate);
  if (!file) return false;
  const bool written = (*file)->write(0, base::Bytes(kRoomBytes)).has_value();
  file->reset();
  return env_.remove(path_).has_value() && written;
}

}  // namespace node
