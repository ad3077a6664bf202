// Shell completion. The scripts beside this file know no command: they call `hiqlite complete-word`, which reads the table of commands.
// It prints one line for each candidate, with a tab before its description.
#include <cstdio>
#include <cstdlib>
#include <sstream>

#include "cli/command.h"
#include "cli/completion/scripts.h"
#include "cli/default_database.h"

namespace cli {
namespace {

constexpr int kWantsFileNames = 1;

// The word under the cursor.
struct Typed {
  std::string word;
  std::string option = {};  // "--db=" if the word has that before a value

  void offer(const std::string& candidate, const std::string& description = "") const {
    if (!(option + candidate).starts_with(word)) return;
    std::printf("%s%s%s%s\n", option.c_str(), candidate.c_str(), description.empty() ? "" : "\t", description.c_str());
  }
};

void offer_databases(Parsed parsed, const Typed& typed) {
  const char* const home = std::getenv("HOME");
  for (auto& option : parsed.options)
    if (home != nullptr && option.second.starts_with("~/")) option.second.replace(0, 1, home);
  const auto config = load_config(parsed);
  if (!config) return;
  for (const std::string& name : databases_on_disk(*config)) typed.offer(name);
}

int offer_values(const Values& values, const Parsed& parsed, const Typed& typed) {
  if (values.kind == Values::Kind::kFiles) return kWantsFileNames;
  if (values.kind == Values::Kind::kDatabases) offer_databases(parsed, typed);
  std::istringstream words(values.words);
  for (std::string word; words >> word;) typed.offer(word);
  return kOk;
}

int offer_options(const Parsed& parsed, Typed typed) {
  if (const auto equals = typed.word.find('='); equals != std::string::npos) {
    const Option* const option = find_option(*parsed.command, typed.word.substr(0, equals));
    typed.option = typed.word.substr(0, equals + 1);
    return option != nullptr ? offer_values(option->values, parsed, typed) : kOk;
  }
  for (const Option& option : parsed.command->options)
    if (option.is_real()) typed.offer(option.name, option.help);
  typed.offer("--help", "describe this command");
  return kOk;
}

}  // namespace

int complete_word(const std::vector<std::string>& words) {
  const Typed typed{words.back() == "=" ? "" : words.back()};  // bash splits --db=NAME into three words
  if (words.size() == 1) {
    for (const Command& command : commands()) typed.offer(command.name, command.summary);
    if (!typed.word.empty())
      for (const char* const option : {"--help", "--version"}) typed.offer(option);
    return kOk;
  }
  Parsed parsed;
  parsed.command = find_command(words.front());
  if (parsed.command == nullptr) return kOk;
  const Option* awaited = nullptr;  // its value comes next
  for (std::size_t i = 1; i + 1 < words.size(); ++i) {
    const std::string& word = words[i];
    const std::size_t equals = word.find('=');
    if (word == "=") continue;
    if (awaited != nullptr) {
      parsed.options[awaited->name + 2] = word;
      awaited = nullptr;
    } else if (const Option* const option = find_option(*parsed.command, word.substr(0, equals))) {
      if (equals != std::string::npos) parsed.options[option->name + 2] = word.substr(equals + 1);
      if (equals == std::string::npos && option->value != nullptr) awaited = option;
    } else if (word == "--" || (parsed.command->takes_program && words[i - 1] != "=")) {
      return kWantsFileNames;
    } else {
      parsed.words.push_back(word);
    }
  }
  if (awaited != nullptr) return offer_values(awaited->values, parsed, typed);
  if (typed.word.starts_with('-') || !parsed.words.empty() || parsed.command->positional.max == 0)
    return offer_options(parsed, typed);
  return offer_values(parsed.command->positional.first, parsed, typed);
}

int run_completion(const Parsed& parsed) {
  const std::map<std::string, const char*> scripts = {
      {"bash", kBashCompletion}, {"zsh", kZshCompletion}, {"fish", kFishCompletion}};
  const std::string shell = parsed.words.empty() ? "" : parsed.words[0];
  const auto script = scripts.find(shell);
  if (script == scripts.end())
    return usage_error(*parsed.command, "shell \"" + shell + "\": expected bash, zsh or fish");
  std::fputs(script->second, stdout);
  return kOk;
}

}  // namespace cli
