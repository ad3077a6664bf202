// The applier makes effective transactions visible in the SQLite files (ARCHITECTURE 7). publish(), on the loop lane,
// decides whether it can begin. The work runs on the apply lane, or on a thread that waits for this very
// entry. It holds WRITER meanwhile.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

#include "base/check.h"
#include "base/fault.h"
#include "base/log.h"
#include "vfs/image/database_impl.h"

namespace vfs {
namespace {

using PartsRead = base::Result<std::vector<base::SharedBytes>>;

base::Error diverged(const std::string& what) { return base::make_error(base::Code::kDiverged, what); }

// Several parts of a chain may patch the same page. The last one counts.
void keep_last_of_each(ChangedPages& changed) {
  const auto by_page = [](const auto& left, const auto& right) { return left.first < right.first; };
  if (!std::is_sorted(changed.begin(), changed.end(), by_page))
    std::stable_sort(changed.begin(), changed.end(), by_page);
  std::size_t kept = 0;
  for (std::size_t i = 0; i < changed.size(); ++i) {
    if (i + 1 < changed.size() && changed[i + 1].first == changed[i].first) continue;
    changed[kept++] = changed[i];
  }
  changed.resize(kept);
}

}  // namespace

void DatabaseImpl::publish(pages::PublishJob job, std::function<void(base::Status)> done) {
  base::MutexLock lock(mutex_);
  if (const base::Status status = usable(); !status) {
    report<base::Status>(std::move(done), status);
    return;
  }
  if (job.id.index <= applied_.index) {  // published by the connection that made it, or found by recovery
    report<base::Status>(std::move(done), base::ok());
    return;
  }
  files_.note_use();
  const bool own = pipeline_.is_own(job.header);
  begin_publish({std::move(job), std::move(done), nullptr, own});
  go_on(lock);
}

void DatabaseImpl::replace(pages::Replacement state, std::function<void(base::Status)> done) {
  base::MutexLock lock(mutex_);
  if (const base::Status status = usable(); !status && status.error().code != base::Code::kDiverged) {
    report<base::Status>(std::move(done), status);
    return;
  }
  pages::PublishJob job;
  job.id = state.at;
  begin_publish({std::move(job), std::move(done), std::make_shared<const pages::Replacement>(std::move(state))});
  go_on(lock);
}

struct DatabaseImpl::Publication {
  explicit Publication(Parked what) : parked(std::move(what)) {}

  const Parked parked;
  std::unique_ptr<Frames> frames;       // null: there is nothing to publish
  std::vector<base::SharedBytes> read;  // parts that `frames` lacks, the next one last
};

void DatabaseImpl::begin_publish(Parked parked) {
  CHECK(!wal_lock_.parked());
  if (!parked.own && !old_library_.commits(parked.job.header) && (!pipeline_.is_idle() || old_library_.open)) {
    const base::Error why =
        base::make_error(base::Code::kLeaseLost, "another node's transaction came first in " + params_.name +
                                                     "; nothing was written, run the transaction again");
    pipeline_.overtaken(why);
    if (any_writer() != nullptr) doom_writer(why);
  }
  if (!wal_lock_.is_free()) return wal_lock_.park(std::move(parked));
  wal_lock_.take(Holder::kApplier);
  post_publish(std::move(parked));
}

void DatabaseImpl::post_publish(Parked parked) {
  auto publication = std::make_shared<Publication>(std::move(parked));
  const bool small_and_own = publication->parked.own && publication->parked.job.header.part_count == 0;
  if (small_and_own && give_to_committer(publication)) return;
  post(params_.apply, [this, publication = std::move(publication)] { run_publish(publication); });
}

// On a thread of the host, which an exception must not leave with WRITER taken.
void DatabaseImpl::publish_here(const PublicationPtr& publication) {
  const auto counted = ticket();
  base::Status status;
  try {
    status = begin(*publication);
    if (status && publication->frames) status = finish(*publication);
  } catch (const std::bad_alloc&) {
    return post(params_.apply,
                [this, publication] { run_publish(std::make_shared<Publication>(publication->parked)); });
  }
  end_publish(publication->parked, std::move(status));
}

void DatabaseImpl::run_publish(const PublicationPtr& publication) {
  const Parked& parked = publication->parked;
  if (const base::Status awake = wake(); !awake) return end_publish(parked, awake);
  if (parked.state) return replace_next(publication);
  const base::Status begun = begin(*publication);
  if (!begun || !publication->frames) return end_publish(parked, begun);
  next_part(publication);
}

// A chain may be long. So a few parts at a time are read, and each one is a task
// of its own: in between the lane does what other databases have to do.
void DatabaseImpl::next_part(const PublicationPtr& publication) {
  const Parked& parked = publication->parked;
  if (publication->frames->parts >= parked.job.header.part_count) return end_publish(parked, finish(*publication));
  if (!publication->read.empty())
    return post(params_.apply, [this, publication] { end_or_go_on(publication, append_part(*publication)); });
  parked.job.read_parts(publication->frames->parts, [this, publication, ticket = ticket()](PartsRead parts) {
    post(params_.apply, [this, publication, parts = std::move(parts)] {
      if (parts) publication->read.assign(parts->rbegin(), parts->rend());
      end_or_go_on(publication, parts ? append_part(*publication) : base::Status(parts.error()));
    });
  });
}

void DatabaseImpl::end_or_go_on(const PublicationPtr& publication, const base::Status& status) {
  if (!status) return end_publish(publication->parked, status);
  next_part(publication);
}

base::Status DatabaseImpl::append_part(Publication& publication) {
  {
    const base::MutexLock lock(mutex_);
    HQL_TRY(usable());
  }
  HQL_ASSIGN(part, pages::decode_tx_part(base::view_of(publication.read.back())));
  publication.read.pop_back();
  if (part.number != publication.frames->parts || part.origin != publication.parked.job.header.origin)
    return diverged("part " + std::to_string(part.number) + " is out of place");
  ++publication.frames->parts;
  return append(*publication.frames, part.patches);
}

void DatabaseImpl::end_publish(const Parked& parked, base::Status status) {
  if (!status) {
    const base::Error& error = status.error();
    const bool bytes_wrong = error.code == base::Code::kCorrupt || error.code == base::Code::kDiverged;
    status = named(bytes_wrong ? diverged(error.message) : error);
  }
  base::Lane* const loop = params_.loop;
  base::MutexLock lock(mutex_);
  const bool dropped = state_ == pages::ImageState::kDropped;
  if (!status && status.error().code == base::Code::kDiverged && !parked.state)
    set_state(pages::ImageState::kDiverged, status.error().message);
  if (!status && parked.own) pipeline_.not_published(status.error());
  hand_over();
  go_on(lock);
  if (dropped) let_files_go();
  loop->post_and_help([done = parked.done, status = std::move(status)] { done(status); });
}

// Leaves `frames` null when the transaction is published already.
base::Status DatabaseImpl::begin(Publication& publication) {
  const pages::PublishJob& job = publication.parked.job;
  const pages::TxHeader& header = job.header;
  {
    const base::MutexLock lock(mutex_);
    if (state_ == pages::ImageState::kDropped) return usable();
    if (job.id.index <= applied_.index) return base::ok();
    if (header.digest_before != sums_.digest())
      return diverged("the database's digest is " + base::hex16(sums_.digest()) + ", transaction " +
                      std::to_string(job.id.index.value) + " was made on " + base::hex16(header.digest_before));
  }
  if (header.page_size != params_.page_size)
    return diverged("a transaction has pages of " + std::to_string(header.page_size) + " bytes");
  publication.frames = take_staged(header.origin);
  if (!publication.frames) {
    HQL_ASSIGN(frames, begin_frames(header.origin));
    publication.frames = std::move(frames);
  }
  if (header.part_count == 0) return base::ok();
  wal_has_dead_tail_ = false;
  const FrameNo last = publication.frames->shown.max_frame + header.patch_count;
  return WalRoom::expect(wal_fd_, frame_offset(last + 1, params_.page_size));
}

base::Result<std::unique_ptr<Frames>> DatabaseImpl::begin_frames(const base::Origin& origin) {
  HQL_ASSIGN(start, writable_header());
  HQL_ASSIGN(shown, index_->header());
  return std::make_unique<Frames>(
      Frames{{wal_fd_, *index_, start, params_.page_size}, shown, base::Bytes(params_.page_size), origin});
}

// The page is in `frames.image`.
base::Status DatabaseImpl::add_frame(Frames& frames, pages::PageNo page) {
  frames.changed.emplace_back(page, pages::page_hash(page, frames.image));
  HQL_TRY(frames.appender.add(page, frames.image));
  frames.writeback.wrote(wal_writeback_fd_, frame_offset(frames.appender.last_frame(), params_.page_size),
                         params_.page_size);
  return base::ok();
}

base::Status DatabaseImpl::append(Frames& frames, const std::vector<pages::Patch>& patches) {
  for (const pages::Patch& patch : patches) {
    HQL_TRY(patch_page(patch, frames.image));
    HQL_TRY(add_frame(frames, patch.page));
  }
  return base::ok();
}

base::Status DatabaseImpl::finish(Publication& publication) {
  const pages::TxHeader& header = publication.parked.job.header;
  ChangedPages& changed = publication.frames->changed;
  HQL_ASSIGN(tx, pages::decode_tx(base::view_of(publication.parked.job.payload)));
  HQL_TRY(append(*publication.frames, tx.patches));
  for (const auto& [page, hash] : changed)
    if (page > header.size_after)
      return diverged("page " + std::to_string(page) + " lies beyond the end that its transaction leaves");
  if (changed.size() != header.patch_count)
    return diverged("a transaction of " + std::to_string(header.patch_count) + " patches came with " +
                    std::to_string(changed.size()));
  if (header.part_count > 0) keep_last_of_each(changed);
  return commit_frames(publication, header.digest_after, header.size_after);
}

// All frames are in the WAL before the commit mark makes them visible; a crash in between leaves the old state.
base::Status DatabaseImpl::commit_frames(Publication& publication, std::uint64_t digest, pages::PageNo size) {
  const Parked& parked = publication.parked;
  Frames& frames = *publication.frames;
  WalAppender& appender = frames.appender;
  pages::PageNo size_before = 0;
  {
    const base::MutexLock lock(mutex_);
    size_before = sums_.page_count();
    if (const std::uint64_t found = digest_if(frames.changed, size); found != digest)
      return diverged((parked.state ? "the state of entry " : "transaction ") +
                      std::to_string(parked.job.id.index.value) + " gives digest " + base::hex16(found) +
                      " instead of " + base::hex16(digest));
  }
  // The database only became shorter. A commit mark needs a frame, so write page 1 again.
  if (appender.frame_count() == 0 && size != size_before) {
    HQL_TRY(read_committed(frames.shown, 1, frames.image));
    HQL_TRY(appender.add(1, frames.image));
  }
  if (appender.frame_count() > 0) {
    HQL_TRY(wal_room_.reserve(wal_fd_, frame_offset(appender.last_frame() + 1, params_.page_size)));
    HQL_TRY(appender.commit(size));
  }
  const base::MutexLock lock(mutex_);
  account(parked.job.id, size, frames.changed);
  if (parked.state) {
    if (state_ != pages::ImageState::kDropped) state_ = pages::ImageState::kOk;
    state_reason_.clear();
    only_rot_ = false;
  } else if (!parked.own) {
    published_ = parked.job.id;
  }
  return base::ok();
}

// Each slice of a replacement is a task of its own: in between the lane serves other databases.
void DatabaseImpl::replace_next(const PublicationPtr& publication) {
  const Parked& parked = publication->parked;
  if (const base::Status appended = append_replacement(*publication); !appended) return end_publish(parked, appended);
  if (publication->frames->changed.size() == parked.state->pages.size())
    return end_publish(parked, commit_frames(*publication, parked.state->digest, parked.state->size));
  post(params_.apply, [this, publication] { replace_next(publication); });
}

base::Status DatabaseImpl::append_replacement(Publication& publication) {
  constexpr std::size_t kSliceBytes = std::size_t{2} << 20;
  {
    const base::MutexLock lock(mutex_);
    if (state_ == pages::ImageState::kDropped || stopping_) return usable();
    staged_.reset();
  }
  if (!publication.frames) {
    HQL_ASSIGN(begun, begin_frames({}));
    publication.frames = std::move(begun);
  }
  const pages::Replacement& state = *publication.parked.state;
  Frames& frames = *publication.frames;
  frames.changed.reserve(state.pages.size());
  for (std::size_t bytes = 0; bytes < kSliceBytes && frames.changed.size() < state.pages.size();
       bytes += params_.page_size) {
    const pages::PageNo page = state.pages[frames.changed.size()];
    HQL_TRY(state.read(page, frames.image));
    HQL_TRY(add_frame(frames, page));
  }
  return base::ok();
}

base::Status DatabaseImpl::patch_page(const pages::Patch& patch, base::MutableByteView image) {
  if (patch.page == pages::lock_byte_page(params_.page_size)) return diverged("a patch of the lock-byte page");
  if (patch.kind == pages::PatchKind::kRuns) HQL_TRY(committed_page(patch.page, image));
  return pages::apply_patch(patch, image);
}

base::Status DatabaseImpl::committed_page(pages::PageNo page, base::MutableByteView out) {
  return checked_page(page, out, false);
}

// `as_readers`: from where a reader takes it. That is the database file once its frame is backfilled.
base::Status DatabaseImpl::checked_page(pages::PageNo page, base::MutableByteView out, bool as_readers) {
  CHECK(out.size() == params_.page_size);
  std::uint64_t expected = 0;
  {
    const base::MutexLock lock(mutex_);
    if (page == 0 || page > sums_.page_count())
      return base::make_error(base::Code::kNotFound,
                              "page " + std::to_string(page) + " is beyond the end of " + params_.name);
    expected = sums_.at(page);
  }
  HQL_ASSIGN(header, sound_header());
  base::Status read = read_committed(header, page, out, as_readers ? index_->backfilled() + 1 : 1);
  if (page == pages::lock_byte_page(params_.page_size) || (!read && read.error().code != base::Code::kIo)) return read;
  const std::uint64_t hash = read ? pages::page_hash(page, out) : ~expected;  // unreadable: as bad as wrong
  if (hash == expected) return base::ok();
  base::Error error = diverged("page " + std::to_string(page) + " of " + params_.name +
                               (read ? " does not match its hash" : ": " + read.error().message));
  const base::MutexLock lock(mutex_);
  found_rot(page, hash, error.message);
  return error;
}

base::Status DatabaseImpl::read_committed(const WalIndexHeader& header, pages::PageNo page, base::MutableByteView out,
                                          FrameNo first) {
  HQL_ASSIGN(frame, index_->find(page, header.max_frame));
  if (frame >= first)
    return read_exact(wal_fd_, frame_offset(frame, params_.page_size) + kFrameHeaderSize, out, "read a frame");
  return read_exact(keeper_.database_fd(), std::uint64_t{page - 1} * params_.page_size, out, "read a page");
}

// The header of the wal-index; call it with WRITER held. If more frames count as backfilled than there are, readers
// would skip frames and read old pages from the database file. So that is an error.
base::Result<WalIndexHeader> DatabaseImpl::sound_header() {
  HQL_ASSIGN(header, index_->header());
  const FrameNo done = index_->backfilled();
  if (done <= header.max_frame) return header;
  base::Error error = diverged("the wal-index of " + params_.name + " counts " + std::to_string(done) +
                               " frames as backfilled of " + std::to_string(header.max_frame));
  const base::MutexLock lock(mutex_);
  set_state(pages::ImageState::kDiverged, error.message);
  return error;
}

// The header of the wal-index, after a restart of the WAL if that is possible. It
// is possible when everything in the WAL is in the database, which SQLite has
// synced at the end of the backfill, and nobody reads from the WAL (walRestartLog).
base::Result<WalIndexHeader> DatabaseImpl::writable_header() {
  HQL_ASSIGN(header, sound_header());
  if (header.max_frame > 0 && index_->backfilled() == header.max_frame && keeper_.lock_readers_out()) {
    header.max_frame = 0;
    base::store_be32(header.salt, header.salt1() + 1);
    base::store_be32(header.salt + 4, static_cast<std::uint32_t>(params_.env->random()));
    index_->publish(header);
    index_->reset_marks();
    keeper_.unlock_readers();
  }
  if (header.max_frame == 0) return start_wal(header);
  return header;
}

base::Result<WalIndexHeader> DatabaseImpl::start_wal(WalIndexHeader header) {
  base::Bytes old_bytes(kWalHeaderSize);
  WalFileHeader wal;
  if (read_exact(wal_fd_, 0, old_bytes, "read the WAL header"))
    if (const auto old_header = decode_wal_header(old_bytes)) wal.checkpoint = old_header->checkpoint + 1;
  wal.page_size = params_.page_size;
  wal.salt1 = header.salt1() + 1;
  wal.salt2 = static_cast<std::uint32_t>(params_.env->random());
  const base::Bytes bytes = encode_wal_header(wal);
  HQL_TRY(require_syncs_ok());
  HQL_TRY(wal_restarted(wal.salt1, wal.salt2));
  if (const auto fault = HQL_FAULT_POINT("image.wal_restart")) return fault->error("write the WAL header");
  HQL_TRY(write_exact(wal_fd_, 0, bytes, "write the WAL header"));
  // Sync the header before the first frame: if it were torn, all later commits would be lost.
  HQL_TRY(sync_wal());
  // A reader that may not write the -shm needs a read mark, and a recovery of an empty WAL leaves none.
  index_->set_read_mark(1, 0);
  header.max_frame = 0;
  header.big_endian_checksum = 0;
  header.page_size_code = static_cast<std::uint16_t>((params_.page_size & 0xff00) | (params_.page_size >> 16));
  std::copy_n(&bytes[16], sizeof header.salt, header.salt);
  header.frame_checksum[0] = wal.checksum[0];
  header.frame_checksum[1] = wal.checksum[1];
  return header;
}

}  // namespace vfs
