// The simulated database (sim_image.h).
#include "tests/sim/sim_image.h"

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/file_names.h"
#include "node/id_codec.h"

namespace sim {
namespace {

using base::Code;
using base::LogId;
using base::Result;
using base::Status;
using pages::PageNo;

constexpr std::size_t kFileMax = std::size_t{64} << 20;

void write_log_id(base::Writer& out, LogId id) {
  out.u64(id.term.value);
  out.u64(id.index.value);
}
LogId read_log_id(base::Reader& in) {
  const base::Term term{in.u64()};
  return {term, base::Index{in.u64()}};
}
// length | crc | body
base::Bytes framed(const base::Bytes& body) {
  base::Writer out;
  out.u32(static_cast<std::uint32_t>(body.size()));
  out.u32(base::crc32c(body));
  out.raw(body);
  return out.take();
}
std::optional<base::ByteView> unframe(base::ByteView bytes, std::size_t at) {
  if (bytes.size() < at + 8) return std::nullopt;
  const std::size_t size = base::load_u32(&bytes[at]);
  if (size == 0 || bytes.size() - at - 8 < size) return std::nullopt;
  const base::ByteView body = bytes.subspan(at + 8, size);
  if (base::crc32c(body) != base::load_u32(&bytes[at + 4])) return std::nullopt;
  return body;
}
struct Base {
  base::DatabaseId id;
  LogId applied;
  std::map<PageNo, base::Bytes> pages;
  std::vector<std::uint64_t> hashes;
};
// length | crc | id, applied, number of pages, hashes | pages, which only their hashes protect
Result<Base> read_base(base::Env& env, const std::string& path, std::uint32_t page_size) {
  HQL_ASSIGN(bytes, base::read_file(env, path, kFileMax));
  const auto body = unframe(bytes, 0);
  if (!body) return base::make_error(Code::kCorrupt, path + ": wrong checksum");
  base::Reader in(*body);
  Base out;
  out.id = base::DatabaseId{in.u64()};
  out.applied = read_log_id(in);
  const std::uint32_t count = in.u32();
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) out.hashes.push_back(in.u64());
  base::Reader images(base::ByteView(bytes).subspan(8 + body->size()));
  for (PageNo page = 1; page <= count && images.ok() && page_size != 0; ++page)
    out.pages[page] = base::copy_of(images.raw(page_size));
  if (!in.at_end() || !images.ok()) return base::make_error(Code::kCorrupt, path + ": too short");
  return out;
}

}  // namespace

SimImage::SimImage(const ImageParts& parts, vfs::OwnerGate*& gate, std::string name, base::DatabaseId id,
                   std::uint32_t page_size)
    : parts_(parts),
      gate_(gate),
      name_(std::move(name)),
      id_(id),
      page_size_(page_size),
      random_(parts.seed ^ base::mix64(id.value)),
      sums_(page_size) {}

void SimImage::show(LogId id) {
  applied_ = id;
  if (parts_.published) parts_.published(id_, applied_, sums_.digest());
}

Status SimImage::usable() const {
  if (dropped_) return base::make_error(Code::kDropped, name_);
  return diverged_.empty() ? base::ok() : Status(base::make_error(Code::kDiverged, diverged_));
}

base::Error SimImage::stop(const std::string& why) {
  diverged_ = why;
  return base::make_error(Code::kDiverged, why);
}

Status SimImage::check_page(PageNo page) {
  const std::uint64_t hash = pages::page_hash(page, pages_.at(page));
  if (hash == sums_.at(page)) return base::ok();
  sums_.set(page, hash);
  return stop("page " + std::to_string(page) + " has other bytes than its hash says");
}

void SimImage::rot(base::Random& random) {
  auto page = pages_.begin();
  std::advance(page, static_cast<std::ptrdiff_t>(random.below(pages_.size())));
  page->second[random.below(page->second.size())] ^= static_cast<std::byte>(1U << random.below(8));
}

bool SimImage::sound() const {
  return diverged_.empty() && std::all_of(pages_.begin(), pages_.end(), [this](const auto& each) {
           return pages::page_hash(each.first, each.second) == sums_.at(each.first);
         });
}

Status SimImage::write_base() {
  base::Writer out;
  out.u64(id_.value);
  write_log_id(out, applied_);
  out.u32(static_cast<std::uint32_t>(pages_.size()));
  for (const auto& [page, image] : pages_) out.u64(sums_.at(page));
  base::Bytes bytes = framed(out.take());
  for (const auto& [page, image] : pages_) bytes.insert(bytes.end(), image.begin(), image.end());
  const LogId at = applied_;
  HQL_TRY(base::write_file_atomic(*parts_.env, parts_.dir, name_ + ".sums", bytes));
  base_ = at;
  return base::ok();
}

Status SimImage::initialise(const pages::CreateDatabase& create, LogId id) {
  for (const pages::Patch& patch : create.initial) {
    base::Bytes image(page_size_);
    HQL_TRY(pages::apply_patch(patch, image));
    sums_.set(patch.page, pages::page_hash(patch.page, image));
    pages_[patch.page] = std::move(image);
  }
  if (sums_.digest() != create.digest_after)
    return base::make_error(Code::kDiverged, "the first pages have another digest");
  HQL_ASSIGN(file, parts_.env->open(parts_.dir + "/" + name_ + "-wal", base::OpenMode::kCreate));
  wal_ = std::move(file);
  HQL_TRY(wal_->truncate(0));
  applied_ = id;
  HQL_TRY(write_base());
  // Without an origin it is made for a copy of another node, ahead of the own log.
  if (create.origin.incarnation) show(id);
  return base::ok();
}

// The file's bytes are taken unchecked, as by a rename. Not show(): the own log may not have come so far.
Status SimImage::place(LogId at, const pages::PageFile& file) {
  HQL_ASSIGN(bytes, base::read_file(*parts_.env, file.path, kFileMax));
  sums_ = file.sums;
  base::Reader in(bytes);
  for (PageNo page = 1; page <= sums_.page_count(); ++page) pages_[page] = base::copy_of(in.raw(page_size_));
  CHECK(in.at_end());
  HQL_ASSIGN(wal, parts_.env->open(parts_.dir + "/" + name_ + "-wal", base::OpenMode::kCreate));
  wal_ = std::move(wal);
  applied_ = at;
  HQL_TRY(write_base());
  return parts_.env->remove(file.path);
}

Status SimImage::recover(const std::vector<pages::RedoCandidate>& candidates, const pages::Adopt& adopt) {
  HQL_ASSIGN(base, read_base(*parts_.env, parts_.dir + "/" + name_ + ".sums", page_size_));
  pages_ = std::move(base.pages);
  for (std::size_t i = 0; i < base.hashes.size(); ++i) sums_.set(static_cast<PageNo>(i + 1), base.hashes[i]);
  const std::uint64_t base_digest = sums_.digest();
  base_ = base.applied;
  HQL_ASSIGN(file, parts_.env->open(parts_.dir + "/" + name_ + "-wal", base::OpenMode::kCreate));
  wal_ = std::move(file);
  HQL_ASSIGN(size, wal_->size());
  base::Bytes bytes(size);
  HQL_ASSIGN(got, wal_->read(0, bytes));
  bytes.resize(got);
  // As SQLite does: what is whole counts, up to the first frame that is not. The ids in the file are not trusted for the position.
  LogId last = base_;
  while (const auto body = unframe(bytes, wal_end_)) {
    base::Reader in(*body);
    const LogId id = read_log_id(in);
    const LogId previous = read_log_id(in);
    const PageNo size_after = in.u32();
    const std::uint32_t count = in.u32();
    std::map<PageNo, base::Bytes> changed;
    for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
      const PageNo page = in.u32();
      changed[page] = base::copy_of(in.raw(page_size_));
    }
    if (!in.at_end() || (id.index > last.index && previous != last)) break;
    wal_end_ += 8 + body->size();
    if (id.index <= last.index) continue;
    last = id;
    put(std::move(changed), size_after);
  }
  HQL_TRY(wal_->truncate(wal_end_));
  const std::uint64_t digest = sums_.digest();
  LogId position;
  if (digest == base_digest) position = base_;
  for (const pages::RedoCandidate& candidate : candidates)
    if (position == LogId{} && candidate.digest_after == digest) position = candidate.id;
  if (position == LogId{}) {
    if (!adopt)
      return base::make_error(Code::kForeignWrite, "database " + name_ + " matches no transaction of the log");
    pages::AheadOfLog content{digest, pages_.rbegin()->first, {}, {}};
    for (const auto& [page, image] : pages_) content.changed.push_back(page);
    content.read = [this](PageNo page, base::MutableByteView out) {
      std::copy(pages_.at(page).begin(), pages_.at(page).end(), out.begin());
      return base::ok();
    };
    HQL_ASSIGN(adopted, adopt(content));
    show(adopted);
    // The ids in `.wal` are those of entries that the log has lost; what follows must not be taken for theirs.
    HQL_TRY(write_base());
    HQL_TRY(wal_->truncate(0));
    wal_end_ = 0;
    return base::ok();
  }
  applied_ = position;
  // Without any entry to compare, it may be an installed snapshot that the own log has not reached (ApplyQueue::reopen).
  if (!candidates.empty()) show(position);
  return base::ok();
}

void SimImage::put(Pages changed, PageNo size) {
  for (auto& [page, image] : changed) {
    sums_.set(page, pages::page_hash(page, image));
    pages_[page] = std::move(image);
  }
  pages_.erase(pages_.upper_bound(size), pages_.end());
  sums_.resize(size);
}

std::uint64_t SimImage::digest_with(const Pages& changed, PageNo size) const {
  pages::PageSums next = sums_;
  for (const auto& [page, image] : changed) next.set(page, pages::page_hash(page, image));
  next.resize(size);
  return next.digest();
}

Status SimImage::append_wal(LogId id, const Pages& changed, PageNo size) {
  if (dropped_) return usable();
  base::Writer out;
  write_log_id(out, id);
  write_log_id(out, applied_);
  out.u32(size);
  out.u32(static_cast<std::uint32_t>(changed.size()));
  for (const auto& [page, image] : changed) {
    out.u32(page);
    out.raw(image);
  }
  const base::Bytes bytes = framed(out.take());
  HQL_TRY(wal_->write(wal_end_, bytes));
  wal_end_ += bytes.size();
  return base::ok();
}

// --- publishing ------------------------------------------------------------------------------------------------------------

void SimImage::publish(pages::PublishJob job, std::function<void(Status)> done) {
  if (const Status status = usable(); !status && !state_) return parts_.loop->post([status, done] { done(status); });
  CHECK(!job_);
  job_ = std::move(job);
  job_done_ = std::move(done);
  tell_pipeline_of_job();
  try_publish();
  go_on();
}

void SimImage::stage(const base::SharedBytes& part, const pages::StageDone& done) {
  if (job_ && parts_.breach) parts_.breach("a part of " + name_ + " is staged while a transaction is to be published");
  parts_.apply->post_at(parts_.env->now() + part_time_, [this, part, done] {
    const Result<std::uint32_t> count = stage_now(*part);
    if (!count && count.error().code != Code::kBusy) staged_.reset();
    parts_.loop->post([count, done] { done(count); });
  });
}

Result<std::uint32_t> SimImage::stage_now(base::ByteView payload) {
  HQL_TRY(usable());
  if (writer_) return base::make_error(Code::kRefused, "an old library has WRITER");
  if (applying_ || checkpoints_waiting_ > 0) return base::make_error(Code::kBusy, name_);
  HQL_ASSIGN(part, pages::decode_tx_part(payload));
  if (!staged_ || staged_->origin != part.origin) staged_ = Staged{part.origin, 0, {}};
  if (part.number != staged_->parts) return staged_->parts;
  HQL_TRY(patch_pages(part.patches, staged_->changed));
  HQL_TRY(wal_->write(wal_end_, payload));  // no whole record, as frames without a commit mark
  return ++staged_->parts;
}

Status SimImage::patch_pages(const std::vector<pages::Patch>& patches, Pages& changed) {
  for (const pages::Patch& patch : patches) {
    if (changed.count(patch.page) == 0 && pages_.count(patch.page) != 0) {
      HQL_TRY(check_page(patch.page));
      changed[patch.page] = pages_[patch.page];
    }
    base::Bytes& image = changed[patch.page];
    image.resize(page_size_);
    HQL_TRY(pages::apply_patch(patch, image));
  }
  return base::ok();
}

void SimImage::try_publish() {
  if (!job_ || applying_) return;
  if (writer_) {
    // A foreign transaction dooms the local one; either way the job waits for the unlock (R4).
    doom_local_writer(base::make_error(Code::kLeaseLost, "another transaction came first"));
    return;
  }
  applying_ = true;
  if (job_->header.part_count > 0) staged_before_final_ = 0;
  if (auto staged = std::exchange(staged_, std::nullopt); staged && staged->origin == job_->header.origin) {
    staged_before_final_ = staged->parts;
    job_parts_.resize(staged->parts);
    job_pages_ = std::move(staged->changed);
  }
  parts_.apply->post([this] { publish_now(); });
}

void SimImage::publish_now() {
  const bool is_own = applied_.index >= job_->id.index;  // the local writer has published it
  if (state_ || is_own || job_parts_.size() >= job_->header.part_count)
    return published(state_ ? apply(*std::exchange(state_, std::nullopt)) : apply(*job_));
  job_->read_parts(static_cast<std::uint32_t>(job_parts_.size()),
                   [this](const Result<std::vector<base::SharedBytes>>& parts) {
                     parts_.apply->post([this, parts] { take_parts(parts); });
                   });
}

void SimImage::take_parts(const Result<std::vector<base::SharedBytes>>& parts) {
  if (!parts) return published(parts.error());
  job_parts_.insert(job_parts_.end(), parts->begin(), parts->end());
  publish_now();
}

void SimImage::published(const Status& status) {
  if (!status && status.error().code == Code::kDiverged && !parts_.rot && parts_.breach)
    parts_.breach("database " + name_ + " diverged: " + status.error().message);
  job_.reset();
  job_parts_.clear();
  job_pages_.clear();
  applying_ = false;
  if (!status && job_is_own_) pipeline_.not_published(status.error());
  parts_.loop->post([status, done = std::move(job_done_)] { done(status); });
  wake_waiters();
  go_on();
}

Status SimImage::apply(const pages::PublishJob& job) {
  if (applied_.index >= job.id.index) return base::ok();  // the local writer has published it
  if (sums_.digest() != job.header.digest_before) return stop("the old image differs");
  Pages changed = std::exchange(job_pages_, {});
  for (const base::SharedBytes& payload : job_parts_) {
    if (!payload) continue;
    HQL_ASSIGN(part, pages::decode_tx_part(*payload));
    HQL_TRY(patch_pages(part.patches, changed));
  }
  HQL_ASSIGN(tx, pages::decode_tx(*job.payload));
  HQL_TRY(patch_pages(tx.patches, changed));
  if (digest_with(changed, job.header.size_after) != job.header.digest_after) return stop("digest after differs");
  HQL_TRY(append_wal(job.id, changed, job.header.size_after));
  put(std::move(changed), job.header.size_after);
  show(job.id);
  return base::ok();
}

Status SimImage::apply(const pages::Replacement& state) {
  Pages changed;
  for (const PageNo page : state.pages) {
    base::Bytes image(page_size_);
    HQL_TRY(state.read(page, image));
    changed[page] = std::move(image);
  }
  if (digest_with(changed, state.size) != state.digest)
    return base::make_error(Code::kDiverged, "the state has another digest");
  HQL_TRY(append_wal(state.at, changed, state.size));
  put(std::move(changed), state.size);
  diverged_.clear();
  // Not show(): it is committed, but the own log may not have come so far (Meta::copied).
  applied_ = state.at;
  return base::ok();
}

void SimImage::replace(pages::Replacement state, std::function<void(Status)> done) {
  pages::PublishJob job;
  job.id = state.at;
  state_ = std::move(state);
  publish(std::move(job), std::move(done));
}

// A copy: the real one reads the files.
class SimView final : public pages::PageView {
 public:
  SimView(std::map<PageNo, base::Bytes> content, LogId at, pages::PageSums sums)
      : content_(std::move(content)), at_(at), sums_(std::move(sums)) {}
  LogId at() const override { return at_; }
  const pages::PageSums& sums() const override { return sums_; }
  Status read(PageNo page, base::MutableByteView out) override {
    const auto it = content_.find(page);
    if (it == content_.end()) return base::make_error(Code::kNotFound, "no such page");
    std::copy(it->second.begin(), it->second.end(), out.begin());
    return base::ok();
  }

 private:
  const std::map<PageNo, base::Bytes> content_;
  const LogId at_;
  const pages::PageSums sums_;
};

void SimImage::hashes(std::function<void(Result<pages::PageSums>)> done) {
  parts_.maintenance->post([this, done = std::move(done)]() mutable {
    parts_.loop->post([sums = sums_, done = std::move(done)] { done(sums); });
  });
}

void SimImage::recheck(std::vector<PageNo> pages, std::function<void(Result<bool>)> done) {
  parts_.maintenance->post([this, pages = std::move(pages), done = std::move(done)]() mutable {
    Result<bool> rotten = false;
    if (writer_ || applying_) rotten = base::make_error(Code::kBusy, name_);
    for (const PageNo page : pages)
      if (rotten && pages_.count(page) != 0 && !check_page(page)) rotten = true;
    parts_.loop->post([rotten, done = std::move(done)] { done(rotten); });
  });
}

void SimImage::view(std::function<void(Result<std::shared_ptr<pages::PageView>>)> done) {
  parts_.maintenance->post([this, done = std::move(done)]() mutable {
    Result<std::shared_ptr<pages::PageView>> view = std::shared_ptr<pages::PageView>();
    if (const Status status = usable(); !status) {
      view = status.error();
    } else {
      view = std::shared_ptr<pages::PageView>(std::make_shared<SimView>(pages_, applied_, sums_));
    }
    parts_.loop->post([view, done = std::move(done)] { done(view); });
  });
}

void SimImage::sync_point(std::function<void(Result<LogId>)> done) {
  parts_.maintenance->post([this, done = std::move(done)]() mutable {
    if (gate_ != nullptr && !gate_->log_synced() && parts_.breach)
      parts_.breach("a sync point of " + name_ + " while the log is not synced");
    Status status = usable();
    if (status) status = write_base();
    // The records up to the base are no longer needed; a crash in between finds them again and skips them.
    if (status && applied_ == base_) {
      status = wal_->truncate(0);
      if (status) wal_end_ = 0;
    }
    Result<LogId> result = status ? Result<LogId>(base_) : Result<LogId>(status.error());
    parts_.loop->post([result, done = std::move(done)] { done(result); });
  });
}

void SimImage::checkpoint(std::function<void(Status)> done) {
  parts_.maintenance->post(
      [this, done = std::move(done)]() mutable { parts_.loop->post([done = std::move(done)] { done(base::ok()); }); });
}

void SimImage::doom_local_writer(const base::Error& reason) {
  std::optional<Writer>& writer = any_writer();
  if (!writer || writer->computed) return;
  if (!writer_) {
    doom_turn(reason);
    return go_on();
  }
  if (writer->doomed_since == 0) writer->doomed_since = parts_.env->now();
  writer->doomed = reason;
}

bool SimImage::doom_overdue_writer(const pages::Overdue& overdue, const base::Error& reason) {
  std::optional<Writer>& writer = any_writer();
  if (!writer || writer->committing || writer->doomed_since != 0 || writer->transaction->work.executor) return false;
  const bool others_wait = overdue.lease_is_wanted || !waiting_.empty() || !queue_.empty();
  if (writer->since >= overdue.began_before || !others_wait) return false;
  if (!writer_) {
    doom_turn(reason);
    go_on();
    return true;
  }
  writer->doomed_since = parts_.env->now();
  if (!writer->allowed) writer->doomed = reason;
  return true;
}

void SimImage::interrupt_executor() {
  if (any_writer() && any_writer()->transaction->work.executor)
    doom_local_writer(base::make_error(Code::kInterrupted, "interrupted"));
}

void SimImage::drop(std::function<void(Status)> done) {
  dropped_ = true;
  go_on();
  parts_.apply->post([this, done = std::move(done)]() mutable {
    wal_.reset();
    Status status = parts_.env->remove(parts_.dir + "/" + name_ + ".sums");
    if (status) status = parts_.env->remove(parts_.dir + "/" + name_ + "-wal");
    if (status) status = parts_.env->sync_dir(parts_.dir);
    parts_.loop->post([status, done = std::move(done)] { done(status); });
  });
}

pages::ImageStatus SimImage::status() {
  pages::ImageStatus out;
  out.state = dropped_            ? pages::ImageState::kDropped
              : diverged_.empty() ? pages::ImageState::kOk
                                  : pages::ImageState::kDiverged;
  out.apply_blocked_by = diverged_;
  out.path = parts_.dir + "/" + name_;
  out.applied = applied_;
  out.base = base_;
  out.digest = sums_.digest();
  out.page_count = static_cast<PageNo>(pages_.size());
  if (!pipeline_.is_idle()) out.writer = "local connection";
  if (const std::optional<Writer>& writer = any_writer()) {
    out.writer = writer->transaction->work.executor ? "executor" : "local connection";
    out.doomed_since = writer->doomed_since;
  }
  return out;
}

std::vector<std::uint64_t> SimImage::operations_in(const Pages& content) const {
  std::vector<std::uint64_t> out;
  for (const auto& [page, image] : content) {
    if (page == 1) continue;
    for (std::size_t i = 0; i < ids_per_page(); ++i)
      if (const std::uint64_t op = base::load_u64(&image[i * 8]); op != 0) out.push_back(op);
  }
  return out;
}

// --- the factory ---------------------------------------------------------------------------------------------------------------

namespace {

// What the node owns; the image itself lives as long as its factory, since steps of local transactions may be queued.
class Handle final : public pages::DatabaseImage {
 public:
  explicit Handle(SimImage& image) : image_(image) {}
  void publish(pages::PublishJob job, std::function<void(Status)> done) override {
    image_.publish(std::move(job), std::move(done));
  }
  void stage(const base::SharedBytes& part, const pages::StageDone& done) override { image_.stage(part, done); }
  void unstage() override { image_.unstage(); }
  void sync_point(std::function<void(Result<LogId>)> done) override { image_.sync_point(std::move(done)); }
  void checkpoint(std::function<void(Status)> done) override { image_.checkpoint(std::move(done)); }
  void view(std::function<void(Result<std::shared_ptr<pages::PageView>>)> done) override {
    image_.view(std::move(done));
  }
  void hashes(std::function<void(Result<pages::PageSums>)> done) override { image_.hashes(std::move(done)); }
  void recheck(std::vector<PageNo> pages, std::function<void(Result<bool>)> done) override {
    image_.recheck(std::move(pages), std::move(done));
  }
  void replace(pages::Replacement state, std::function<void(Status)> done) override {
    image_.replace(std::move(state), std::move(done));
  }
  void doom_local_writer(const base::Error& reason) override { image_.doom_local_writer(reason); }
  bool doom_overdue_writer(const pages::Overdue& overdue, const base::Error& reason) override {
    return image_.doom_overdue_writer(overdue, reason);
  }
  void drop(std::function<void(Status)> done) override { image_.drop(std::move(done)); }
  pages::ImageStatus status() override { return image_.status(); }

 private:
  SimImage& image_;
};

}  // namespace

std::unique_ptr<pages::DatabaseImage> SimImages::keep(const std::string& name, std::unique_ptr<SimImage> image) {
  images_[name] = image.get();
  all_.push_back(std::move(image));
  return std::make_unique<Handle>(*all_.back());
}

Result<std::unique_ptr<pages::DatabaseImage>> SimImages::create(const pages::CreateDatabase& create, LogId id) {
  auto image =
      std::make_unique<SimImage>(parts_, gate_, create.name, base::DatabaseId{id.index.value}, create.page_size);
  HQL_TRY(image->initialise(create, id));
  return keep(create.name, std::move(image));
}

Result<std::unique_ptr<pages::DatabaseImage>> SimImages::open(const std::string& name, base::DatabaseId db,
                                                              std::uint32_t page_size,
                                                              const std::vector<pages::RedoCandidate>& candidates,
                                                              const pages::Adopt& adopt) {
  auto image = std::make_unique<SimImage>(parts_, gate_, name, db, page_size);
  HQL_TRY(image->recover(candidates, adopt));
  return keep(name, std::move(image));
}

Result<std::unique_ptr<pages::DatabaseImage>> SimImages::place(const std::string& name, base::DatabaseId db, LogId at,
                                                               const pages::PageFile& file) {
  auto image = std::make_unique<SimImage>(parts_, gate_, name, db, file.page_size);
  HQL_TRY(image->place(at, file));
  return keep(name, std::move(image));
}

Status SimImages::remove_placed(const std::vector<std::string>& keep, base::DatabaseId after) {
  base::Env& env = *parts_.env;
  HQL_ASSIGN(entries, env.list(parts_.dir));
  for (const std::string& entry : entries) {
    const std::string name(base::without_suffix(entry, {".sums"}));
    if (name == entry || std::binary_search(keep.begin(), keep.end(), name)) continue;
    const std::string path = parts_.dir + "/" + entry;
    HQL_ASSIGN(bytes, base::read_file(env, path, kFileMax));
    const auto head = unframe(bytes, 0);
    const std::uint64_t id = head ? base::load_u64(head->data()) : 0;
    if (!head || id <= after.value) continue;
    HQL_TRY(env.remove(path));
  }
  return env.sync_dir(parts_.dir);
}

Status SimImages::set_aside(const std::string& name, const std::string& suffix) {
  for (const char* part : {".sums", "-wal"}) {
    const std::string path = parts_.dir + "/" + name + part;
    const Status moved = parts_.env->rename(path, path + suffix);
    if (!moved && moved.error().code != Code::kNotFound) return moved;
  }
  return parts_.env->sync_dir(parts_.dir);
}

Result<LogId> SimImages::recorded_base(const std::string& name) {
  HQL_ASSIGN(base, read_base(*parts_.env, parts_.dir + "/" + name + ".sums", 0));
  return base.applied;
}

void SimImages::check_invariants() const {
  for (const auto& image : all_) image->check_invariants();
}

SimImage* SimImages::find(const std::string& name) const {
  const auto it = images_.find(name);
  return it == images_.end() || it->second->dropped() ? nullptr : it->second;
}

}  // namespace sim
