// The shell scripts of this folder, as text. cli/CMakeLists.txt generates the definitions.
#pragma once

namespace cli {

extern const char* const kBashCompletion;
extern const char* const kZshCompletion;
extern const char* const kFishCompletion;

}  // namespace cli
