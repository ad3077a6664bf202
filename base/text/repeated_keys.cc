// See repeated_keys.h.
#include "base/text/repeated_keys.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

namespace base {
namespace {

// A result, its row, and a blob in that row.
constexpr std::size_t kOpenObjectsMax = 3;

// The offset of the quote that closes the string at `quote`; at least the size of `json` if there is none.
std::size_t closing_quote(std::string_view json, std::size_t quote) {
  std::size_t at = quote + 1;
  while (at < json.size() && json[at] != '"') at += json[at] == '\\' ? 2U : 1U;
  return at;
}

// Copies a JSON text, and changes only the objects that have repeated keys.
class KeyNumbering {
 public:
  KeyNumbering(std::string_view json, PlainKey plain) : json_(json), plain_(plain) {}

  // `keys`: views of the text, without quotes. `end`: the offset of the object's closing brace.
  void add_object(const std::vector<std::string_view>& keys, std::size_t end) {
    if (keys.size() < 2 || offset_of(keys.front()) < copied_) return;  // an object around rows is no row
    if (keys != last_keys_) {
      last_keys_ = keys;
      suffixes_ = key_suffixes(keys, plain_);
    }
    for (std::size_t i = 0; i < suffixes_.size(); ++i) {
      if (suffixes_[i].empty()) continue;
      const std::size_t key_end = offset_of(keys[i]) + keys[i].size();
      if (plain_ == PlainKey::kLast) {
        copy_until(key_end).append(suffixes_[i]);
        continue;
      }
      const std::size_t value_end = i + 1 < keys.size() ? offset_of(keys[i + 1]) - 2 : end;  // before ,"
      copy_until(end).append(",\"").append(keys[i]).append(suffixes_[i]).append(json_, key_end, value_end - key_end);
    }
  }

  [[nodiscard]] bool has_changes() const { return copied_ != 0; }
  std::string take() { return std::move(copy_until(json_.size())); }

 private:
  [[nodiscard]] std::size_t offset_of(std::string_view key) const {
    return static_cast<std::size_t>(key.data() - json_.data());
  }

  std::string& copy_until(std::size_t end) {
    const std::size_t begin = std::exchange(copied_, end);
    return out_.append(json_, begin, end - begin);
  }

  const std::string_view json_;
  const PlainKey plain_;
  std::vector<std::string_view> last_keys_;  // all rows of a statement have the same keys
  std::vector<std::string> suffixes_;        // for last_keys_
  std::size_t copied_ = 0;
  std::string out_;
};

}  // namespace

std::vector<std::string> key_suffixes(const std::vector<std::string_view>& names, PlainKey plain) {
  std::vector<std::string_view> sorted = names;
  std::sort(sorted.begin(), sorted.end());
  if (std::adjacent_find(sorted.begin(), sorted.end()) == sorted.end()) return {};
  struct Use {
    std::size_t last_column = 0;
    std::size_t number = 0;
  };
  std::map<std::string_view, Use> uses;
  for (std::size_t i = 0; i < names.size(); ++i) uses[names[i]].last_column = i;
  std::vector<std::string> suffixes(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) {
    Use& use = uses[names[i]];
    if (i == use.last_column && (use.number == 0 || plain == PlainKey::kLast)) continue;
    do suffixes[i].assign(1, ':').append(std::to_string(++use.number));
    while (uses.contains(std::string(names[i]).append(suffixes[i])));
  }
  return suffixes;
}

std::string number_repeated_keys(std::string json, PlainKey plain) {
  const std::string_view text = json;
  KeyNumbering numbering(text, plain);
  std::vector<std::string_view> keys[kOpenObjectsMax];
  std::size_t depth = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '{') {
      if (depth == kOpenObjectsMax) return json;
      keys[depth++].clear();
    } else if (text[at] == '}' && depth > 0) {
      numbering.add_object(keys[--depth], at);
    } else if (text[at] == '"') {
      const std::size_t begin = at + 1;
      at = closing_quote(text, at);
      if (depth > 0 && at + 1 < text.size() && text[at + 1] == ':')
        keys[depth - 1].push_back(text.substr(begin, at - begin));
    }
  }
  if (!numbering.has_changes()) return json;
  return numbering.take();
}

}  // namespace base
