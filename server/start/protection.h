// What protects a node: logins, TLS and encryption. Each start records that in <data_dir>/server.protection (docs/internals/formats.md), so that
// an automatic start by a process without the secrets can be refused (ARCHITECTURE 12). Any thread.
//
//   who starts the node                        with less protection than the record has
//   a service: `hiqlite serve`, `join`         starts, warns, and lowers the record
//   a program: hql_start(), an open            the same, if a program began the record and no service ran since; else it is refused
//   automatic: every other `hiqlite`           is refused
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/result.h"
#include "node/config/config.h"

namespace server {

enum class Starter : std::uint8_t { kProgram, kService, kAutomatic };
// For `hiqlite`, before any thread runs. It sets a variable, because the extension has its own copy of this code.
void declare_starter(Starter starter);

Starter own_starter();
// The entry of `enc_keys` that encrypts new backups. Empty: there is none.
std::string active_backup_key(const node::Config& config);

// For a start in this process. kOwned: it must leave the node to another; the message names what it lacks, and the remedies.
base::Status check_protection(const node::Config& config);
// The same for an automatic start with this process's environment, in advance. `given`: as for find_config().
base::Status check_automatic_start(const std::optional<std::string>& given, const std::string& data_dir);

// For the owner of the data directory, after check_protection() and before it serves clients. It writes only a change.
// A failure is a warning, because a node must start on a full disk.
void record_protection(const node::Config& config);

}  // namespace server
