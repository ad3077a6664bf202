// See database_fetch.h.
#include "node/snapshot/database_fetch.h"

#include <zstd.h>

#include <algorithm>

namespace node {
namespace {

base::Result<base::Bytes> decompressed(const base::Bytes& compressed, std::size_t size) {
  base::Bytes plain(size);
  const std::size_t got = ZSTD_decompress(plain.data(), plain.size(), compressed.data(), compressed.size());
  if (ZSTD_isError(got) != 0 || got != size)
    return base::make_error(base::Code::kProtocol, "the pages of a snapshot cannot be decompressed");
  return plain;
}

std::vector<WantedPage> take_first_pages(std::deque<WantedPage>& queue, std::size_t count_max) {
  const auto end = queue.begin() + static_cast<std::ptrdiff_t>(std::min(queue.size(), count_max));
  std::vector<WantedPage> taken(queue.begin(), end);
  queue.erase(queue.begin(), end);
  return taken;
}

}  // namespace

template <typename Step>
auto DatabaseFetch::then(Step step) {
  return [weak = weak_from_this(), step = std::move(step)](auto result) {
    const std::shared_ptr<DatabaseFetch> self = weak.lock();
    if (!self) return;
    if (!result) return self->params_.done(result.error());
    step(std::move(*result));
  };
}

template <typename Work, typename Step>
void DatabaseFetch::with_spool(Work work, Step step) {
  site_.parts.maintenance->post(
      [site = &site_, spool = params_.spool, work = std::move(work), next = then(std::move(step))] {
        site->post([next, result = work(*spool)]() mutable { next(std::move(result)); });
      });
}

std::uint64_t DatabaseFetch::bytes_done() const {
  return std::min<std::uint64_t>(pages_done_, params_.row.size) * params_.row.page_size;
}

void DatabaseFetch::start() {
  if (params_.local)
    return params_.local->hashes([weak = weak_from_this(), image = params_.local](base::Result<pages::PageSums> sums) {
      const std::shared_ptr<DatabaseFetch> self = weak.lock();
      if (!self) return;
      if (sums) self->local_ = std::move(*sums);  // else everything is asked for
      self->fetched_.local_digest = self->local_.digest();
      self->ask_hashes();
    });
  const CatalogueRow& row = params_.row;
  if (!params_.row_suffices || row.size > PageSpool::kSliceBytes / row.page_size) return ask_hashes();
  // After a restart the sender need not open the small databases again.
  with_spool([size = row.size, digest = row.digest](PageSpool& spool) { return spool.holds(size, digest); },
             [this](bool holds) {
               if (!holds) return ask_hashes();
               fetched_.state = {params_.row.last, params_.row.digest, params_.row.size, {}, {}};
               params_.done(std::optional(std::move(fetched_)));
             });
}

void DatabaseFetch::ask_hashes() {
  CopyRequest request;
  request.kind = CopyRequest::Kind::kHashes;
  request.db = params_.row.id;
  request.first = next_hash_;
  link_.ask(std::move(request), then([this](const base::Bytes& body) {
              const auto hashes = decode_copy_hashes(body);
              if (!hashes) return params_.done(hashes.error());
              take_hashes(*hashes);
            }));
}

void DatabaseFetch::take_hashes(const CopyHashes& hashes) {
  if (hashes.hashes.empty() && next_hash_ <= hashes.size)
    return params_.done(base::make_error(base::Code::kProtocol, "the page hashes end before the database"));
  pages::Replacement& state = fetched_.state;
  if (next_hash_ > 1 && hashes.digest != state.digest) is_one_state_ = false;
  state.at = hashes.at;
  state.digest = hashes.digest;
  state.size = hashes.size;
  const pages::PageNo lock_page = pages::lock_byte_page(params_.row.page_size);
  for (const std::uint64_t hash : hashes.hashes) {
    const auto page = static_cast<pages::PageNo>(next_hash_++);
    if (page == lock_page || (page <= local_.page_count() && local_.at(page) == hash)) continue;
    if (params_.local) state.pages.push_back(page);
    differing_.push_back({page, hash});
  }
  pages_done_ += hashes.hashes.size() - differing_.size();
  check_spool();
}

void DatabaseFetch::check_spool() {
  if (differing_.empty()) return ask_pages();
  const std::vector<WantedPage> slice = take_first_pages(differing_, PageSpool::kSliceBytes / params_.row.page_size);
  with_spool([slice](PageSpool& spool) { return spool.missing(slice); },
             [this, count = slice.size()](const std::vector<WantedPage>& missing) {
               wanted_.insert(wanted_.end(), missing.begin(), missing.end());
               pages_done_ += count - missing.size();
               check_spool();
             });
}

void DatabaseFetch::ask_pages() {
  if (wanted_.empty() && unstored_ == 0) {
    if (next_hash_ <= fetched_.state.size) return ask_hashes();
    return params_.done(is_one_state_ ? std::optional(std::move(fetched_)) : std::nullopt);
  }
  for (; !wanted_.empty() && unstored_ < params_.window; ++unstored_) {
    const std::vector<WantedPage> asked = take_first_pages(wanted_, kCopyPageBytesMax / params_.row.page_size);
    CopyRequest request;
    request.kind = CopyRequest::Kind::kPages;
    request.db = params_.row.id;
    for (const WantedPage& each : asked) request.pages.push_back(each.page);
    link_.ask(std::move(request), then([this, asked](base::Bytes body) { store(asked, std::move(body)); }));
  }
}

// A page may have changed since its hash was sent. It is stored all the same: the next pass may want just this image.
void DatabaseFetch::store(const std::vector<WantedPage>& asked, base::Bytes compressed) {
  const std::size_t size = asked.size() * params_.row.page_size;
  with_spool(
      [asked, size, compressed = std::move(compressed)](PageSpool& spool) -> base::Result<bool> {
        HQL_ASSIGN(images, decompressed(compressed, size));
        return spool.add(asked, images);
      },
      [this, count = asked.size()](bool as_wanted) {
        is_one_state_ = is_one_state_ && as_wanted;
        pages_done_ += count;
        --unstored_;
        params_.stored(count);
        ask_pages();
      });
}

}  // namespace node
