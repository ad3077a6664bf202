// Configurations written for Hiqlite: its keys that have no effect here, and its defaults (docs/guides/from-hiqlite.md). Pure.
// The facts are those of Hiqlite 0.14.
#pragma once

#include <string>
#include <vector>

#include "node/config/config.h"

namespace node {

inline constexpr char kHiqliteDataDir[] = "data";

// Why this key of Hiqlite has no effect here, and what to use. Null: it is no such key.
const char* why_unused(const std::string& key);

// `defaults = "hiqlite"`: gives Hiqlite's default to each key that is not set.
void take_hiqlite_defaults(Config& config);

// What would be different with `defaults = "hiqlite"`, for people; empty: nothing. Schedules report it themselves (server/backup/settings.h).
std::vector<std::string> differences_from_hiqlite(const Config& config);

}  // namespace node
