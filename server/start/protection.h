// What protects a node: logins, TLS and encryption. Each start records that in <data_dir>/server.protection (docs/internals/formats.md), so that
// an automatic start by a process without the secrets can be refused (ARCHITECTURE 12). Any thread.
//
//   who starts the node                        with less protection than the record has
//   a service: `hiqlite serve`, `join`         starts, warns, and lowers the record
//   a program: hql_start(), an open            the same, if a program began the record and no service ran since; else it is refused
//   a command, such as `hiqlite export`        starts without each part that it cannot protect, if it can do without that part
//   automatic: every other `hiqlite`           is refused
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/result.h"
#include "node/config/config.h"

namespace server {

enum class Starter : std::uint8_t { kProgram, kService, kCommand, kAutomatic };
// For `hiqlite`, before any thread runs. It sets a variable, because the extension has its own copy of this code.
// kCommand also holds for a child of this process. A replacement server is no child, and outlives the command.
void declare_starter(Starter starter);

Starter own_starter();
// The entry of `enc_keys` that encrypts new backups. Empty: there is none.
std::string active_backup_key(const node::Config& config);

// For a start in this process. kOwned: it must leave the node to another; the message names what it lacks, and the remedies.
base::Status check_protection(const node::Config& config);
// The same for an automatic start with this process's environment, in advance. `given`: as for find_config().
base::Status check_automatic_start(const std::optional<std::string>& given, const std::string& data_dir);

// What a protection is for. A node cannot do without secret_raft, which also seals the settings of the cluster.
enum class Guarded : std::uint8_t { kHttp, kBackups, kWebhook, kFunctions, kWholeNode };
// As check_protection(), for the owner of the data directory. For a command it turns off the parts that lack a protection, and warns.
base::Status take_protection(node::Config& config);
// Whether take_protection() has turned this part off. The node asks for backups and the webhook, which a setting of the cluster could turn on.
bool is_turned_off(Guarded part);

// For the owner of the data directory, after take_protection() and before it serves clients. It writes only a change.
// A failure is a warning, because a node must start on a full disk.
void record_protection(const node::Config& config);

}  // namespace server
