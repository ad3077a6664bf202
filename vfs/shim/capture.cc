// The frames of a transaction (vfs/shim/capture.h).
#include "vfs/shim/capture.h"

#include <algorithm>
#include <string>

namespace vfs {
namespace {

constexpr std::size_t kFramesKeptMax = 4096;  // a longer list does not stay in memory after its transaction

}  // namespace

void Capture::forget_frames() {
  pages_.clear();
  if (pages_.capacity() > kFramesKeptMax) pages_.shrink_to_fit();
}

void Capture::reset() {
  first_ = 0;
  forget_frames();
  pages_first_ = false;
  last_page_ = 0;
  held_frame_ = 0;
  committed_frame_ = 0;
}

base::Status Capture::check_header(std::uint32_t frame) const {
  if (pages_first_ && frame != last_page_)
    return base::make_error(base::Code::kInternal, "WAL frame " + std::to_string(frame) + " got a header but no page");
  if (pages_.empty() || (frame >= first_ && frame - first_ <= pages_.size())) return base::ok();
  return base::make_error(base::Code::kInternal, "WAL frame " + std::to_string(frame) + " does not follow frames " +
                                                     std::to_string(first_) + " to " +
                                                     std::to_string(first_ + pages_.size()) + " of its transaction");
}

base::Status Capture::add_header(std::uint32_t frame, pages::PageNo page) {
  HQL_TRY(check_header(frame));
  if (pages_.empty()) first_ = frame;
  const std::size_t kept = frame - first_ + (pages_first_ ? 1 : 0);
  pages_.resize(kept);
  if (!pages_first_) pages_.push_back(0);
  pages_.back() = page;
  last_page_ = 0;
  return base::ok();
}

base::Status Capture::add_page(std::uint32_t frame) {
  if (empty()) {
    first_ = frame;
    pages_first_ = true;
  }
  const std::size_t end = pages_.size() + (pages_first_ ? 1 : 0);
  if (frame < first_ || frame - first_ >= end)
    return base::make_error(base::Code::kInternal, "WAL frame " + std::to_string(frame) + " got a page but no header");
  const std::size_t at = frame - first_;
  if (at == pages_.size()) pages_.push_back(0);
  last_page_ = frame;
  return base::ok();
}

base::Status Capture::hold(std::uint32_t frame, pages::PageNo page, pages::PageNo size_after) {
  HQL_TRY(check_header(frame));
  if (pages_.empty()) first_ = frame;
  held_frame_ = frame;
  held_page_ = page;
  size_after_ = size_after;
  return base::ok();
}

std::vector<Capture::Page> Capture::last_frames() const {
  std::vector<Page> all;
  all.reserve(pages_.size() + 1);
  for (std::size_t at = 0; at < pages_.size(); ++at) {
    const auto frame = static_cast<std::uint32_t>(first_ + at);
    if (frame < held_frame_) all.push_back({pages_[at], frame});
  }
  all.push_back({held_page_, held_frame_});
  std::sort(all.begin(), all.end(), [](const Page& a, const Page& b) {
    if (a.number != b.number) return a.number < b.number;
    return a.frame > b.frame;
  });
  all.erase(std::unique(all.begin(), all.end(), [](const Page& a, const Page& b) { return a.number == b.number; }),
            all.end());
  all.erase(std::remove_if(all.begin(), all.end(), [this](const Page& page) { return page.number > size_after_; }),
            all.end());
  return all;
}

void Capture::committed() {
  committed_frame_ = held_frame_;
  held_frame_ = 0;
  pages_first_ = false;
  forget_frames();
}

}  // namespace vfs
