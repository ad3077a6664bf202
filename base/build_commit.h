// The git commit that this build was made from. scripts/source_commit.py writes the definition. Any thread.
#pragma once

namespace base {

// The full hash, with "-modified" if a tracked file differed from it; or "unknown". The text is static.
const char* build_commit();

}  // namespace base
