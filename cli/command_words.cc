// See command_words.h.
#include "cli/command_words.h"

#include <algorithm>
#include <fstream>

namespace cli {

std::vector<std::string> words_in_proc(const std::string& process, const char* file) {
  std::vector<std::string> words;
  std::ifstream text("/proc/" + process + "/" + file);
  for (std::string word; std::getline(text, word, '\0');) words.push_back(word);
  return words;
}

std::vector<std::string> arguments_without(const Command& command, const std::vector<std::string>& words,
                                           const std::vector<std::string_view>& options) {
  std::vector<std::string> kept;
  for (auto word = words.begin() + std::min<std::ptrdiff_t>(2, std::ssize(words)); word != words.end();) {
    const Option* const option = find_option(command, word->substr(0, word->find('=')));
    const bool has_next = option != nullptr && option->value != nullptr && word->find('=') == std::string::npos;
    const auto end =
        option == nullptr ? words.end() : word + std::min<std::ptrdiff_t>(has_next ? 2 : 1, words.end() - word);
    if (option == nullptr || std::find(options.begin(), options.end(), option->name) == options.end())
      kept.insert(kept.end(), word, end);
    word = end;
  }
  return kept;
}

}  // namespace cli
