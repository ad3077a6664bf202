// Planted bugs: mistakes that the simulator has to find, so that we know what a green run is worth (docs/internals/testing.md, "Mutants").
//   if (!shared->holds(fence) && !PLANTED_BUG("fence_ignored")) return refused;
// In everything that users get the macro is the constant `false`. Only the program `sim_planted` compiles the files that use it once more, with
// HQL_PLANTED_BUGS; there it is true for the one bug that is planted. tests/sim/planted_main.cc has the table of all of them. Any thread.
#pragma once

#ifdef HQL_PLANTED_BUGS

#include <string_view>

namespace base {

bool is_planted(std::string_view bug);

}  // namespace base

#define PLANTED_BUG(name) ::base::is_planted(name)

#else

#define PLANTED_BUG(name) false

#endif
