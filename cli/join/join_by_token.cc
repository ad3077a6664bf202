// See join_by_token.h.
#include "cli/join/join_by_token.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>

#include "base/os/posix_env.h"
#include "cli/join/own_address.h"
#include "cli/join/waiting.h"
#include "cli/node_files.h"
#include "net/peer/call.h"
#include "node/storage/own_files.h"
#include "server/join/call_service.h"
#include "server/join/hint.h"
#include "server/mark.h"
#include "server/start/data_dir_lock.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

using base::Code;

using base::Json;

constexpr std::streamsize kTokenFileMax = 64 << 10;
constexpr base::Micros kHintWait = base::kSecond;  // between two rounds of calls

constexpr char kIfAllAreGone[] =
    ". If that machine is gone, add --join with the address of another member. If all are gone, start one of them with "
    "--restore in place of the token (docs/operations/disaster-recovery.md)";

struct TokenSource {
  std::string name;  // the option or variable
  std::string value;
  bool is_file = false;
};

std::optional<TokenSource> find_token_source(const Parsed& parsed) {
  if (parsed.has("token")) return TokenSource{"--token", parsed.get("token")};
  if (parsed.has("token-file")) return TokenSource{"--token-file", parsed.get("token-file"), true};
  for (const char* const name : {server::kTokenVariable, server::kTokenFileVariable})
    if (const char* const value = std::getenv(name); value != nullptr && *value != '\0')
      return TokenSource{name, value, std::string_view(name).ends_with("_FILE")};
  return std::nullopt;
}

bool has_file(const node::Config& config, const char* name) {
  return ::access((config.data_dir + "/" + name).c_str(), F_OK) == 0;
}

base::Status check_is_new(const node::Config& config, const std::string& source) {
  if (has_file(config, "id") && !config.is_saved("nodes"))
    return base::make_error(Code::kConfig, source + ": " + config.data_dir +
                                               " has a node of its own, whose data a join would replace. Move that "
                                               "folder away, or give another --data-dir. Nothing was changed");
  for (const char* const key : {"node_id", "nodes", "join", "node_id_from", "secret_raft", "tls_auto_certificates"})
    if (config.given(key))
      return base::make_error(Code::kConfig, source + ": the token supplies `" + key +
                                                 "`; remove that key from the configuration or the environment");
  return node::check_names_are_free(base::posix_env(), config.data_dir);
}

// What a start has left that never got an entry of the log. It names another node, or the secrets of another cluster.
void forget_failed_join(const std::string& data_dir) {
  std::error_code ignored;
  if (const auto segments = node::own_files(base::posix_env(), data_dir, "log"))
    for (const std::string& name : *segments)
      std::filesystem::remove(std::filesystem::path(data_dir) / "log" / name, ignored);
  for (const char* const name : {"meta", "server.protection", "id"})
    std::filesystem::remove(std::filesystem::path(data_dir) / name, ignored);
}

class Applicant {
 public:
  Applicant(server::JoinToken token, net::Address own, const node::Config& config)
      : token_(std::move(token)), own_(std::move(own)), data_dir_(config.data_dir) {}

  base::Status join(std::vector<net::Address> members);

 private:
  base::Status ask_each(const std::vector<net::Address>& members);
  base::Status ask(const net::Address& member);
  base::Status save(Json reply, const net::Address& member, net::Address address, const Json& before) const;
  [[nodiscard]] std::vector<net::Address> await_hint() const;

  const server::JoinToken token_;
  const net::Address own_;  // of --address
  const std::string data_dir_;
};

base::Status Applicant::save(Json reply, const net::Address& member, net::Address address, const Json& before) const {
  Json settings = reply["settings"];
  if (!settings.is_object() || !settings["node_id"].is_number_unsigned())
    return base::make_error(Code::kProtocol, "its answer has no settings");
  if (const Json& place = reply["raft_addr"]; place.is_string()) {
    HQL_ASSIGN(taken, net::parse_address(place.get<std::string>(), "its answer"));
    address = taken;
  }
  const base::NodeId id(settings["node_id"].get<std::uint64_t>());
  save_own_address(settings, id, address);
  settings["join"] = Json::array({net::to_string(member)});
  settings[server::kSavedJoining] = server::token_id_text(token_.id);
  if (before.value("node_id", Json()) != settings["node_id"] ||
      before.value("secret_raft", Json()) != settings["secret_raft"])
    forget_failed_join(data_dir_);
  if (const auto saved = server::edit_saved_settings(data_dir_, [&](Json& each) { each = settings; }); !saved)
    return base::make_error(Code::kConfig, "cannot save its settings: " + saved.error().message);
  ::unlink(server::listed_mark_path(data_dir_).c_str());
  const std::string number = std::to_string(id.value);
  tell_user("joining the cluster of " + net::to_string(member) + " as node " + number + ", at " +
            net::to_string(address) + (reply["replaces"] == true ? ", in the place of the lost node " + number : ""));
  if (const Json& keys = reply["not_passed_on"]; !keys.empty())
    tell_user("warning: only that node has these keys: " + base::dump_json(keys) + server::kPassThemOn);
  return {};
}

base::Status Applicant::ask(const net::Address& member) {
  HQL_ASSIGN(call, net::Call::open(member, token_.id, {token_.secret}));
  net::Address wanted = own_;
  if (wanted.host.empty()) {
    HQL_ASSIGN(host, call.own_host());
    wanted.host = host;
  }
  HQL_ASSIGN(address, choose_ports(wanted));
  HQL_ASSIGN(before, server::read_saved_settings(data_dir_));
  Json request = {{"raft_addr", net::to_string(address)}, {"found_out", own_.host.empty()}};
  if (before[server::kSavedJoining] == server::token_id_text(token_.id) &&
      base::dump_json(before["nodes"]).find(" " + net::to_string(address) + " ") != std::string::npos)
    request["node_id"] = before["node_id"];
  HQL_ASSIGN(bytes, call.ask(base::view_of(base::dump_json(request))));
  HQL_ASSIGN(reply, server::read_call_reply(bytes));
  return save(std::move(reply), member, address, before);
}

// The most telling answer counts: "later", then a refusal, then silence. A member of release 0.5 knows only its own tokens.
base::Status Applicant::ask_each(const std::vector<net::Address>& members) {
  const auto weight = [](Code code) {
    return code == Code::kBusy ? 2 : code == Code::kRefused || code == Code::kAuth || code == Code::kConfig ? 1 : 0;
  };
  std::optional<base::Error> told;
  for (const net::Address& member : members) {
    base::Status got = ask(member);
    if (got || got.error().code == Code::kAddress) return got;
    const Code code = got.error().code;
    const std::string why = code == Code::kAuth
                                ? " does not accept it: it is mistyped, of another cluster, or older than a "
                                  "rotation of secret_raft; run `hiqlite token` on a member for a new one"
                                : ": " + got.error().message;
    if (!told || weight(code) > weight(told->code))
      told =
          base::make_error(weight(code) == 0 ? Code::kIo : code, "the token's node at " + net::to_string(member) + why);
  }
  return *told;
}

// The token may name only this very machine, or machines that are gone.
std::vector<net::Address> Applicant::await_hint() const {
  net::Address place{"::", own_.port != 0 ? own_.port : kFirstRaftPort};
  if (own_.host.empty()) place.port = token_.addresses.front().port;
  if (net::is_loopback(token_.addresses.front())) place.host = token_.addresses.front().host;
  if (is_own_ip(own_.host)) place.host = own_.host;
  const auto listener = server::HintListener::open(place);
  return listener ? (*listener)->wait(base::now() + kHintWait) : std::vector<net::Address>();
}

base::Status Applicant::join(std::vector<net::Address> members) {
  members.insert(members.end(), token_.addresses.begin(), token_.addresses.end());
  std::vector<net::Address> hinted;
  for (Waiting waiting; server::is_vacant(data_dir_);) {
    base::Status got = ask_each(hinted.empty() ? members : hinted);
    if (got) return got;
    const Code code = got.error().code;
    // Anybody can send a hint. So only an answer from a node that knows the token ends the wait there.
    const bool is_silent = code == Code::kIo || (!hinted.empty() && (code == Code::kAuth || code == Code::kConfig));
    if (!is_silent && code != Code::kBusy) return got;
    if (is_silent) hinted = hinted.empty() ? await_hint() : std::vector<net::Address>();
    HQL_TRY(waiting.pause(got.error().message + (code == Code::kIo ? kIfAllAreGone : ""),
                          hinted.empty() || !is_silent ? 250 : 0));
  }
  return {};
}

}  // namespace

bool has_token(const Parsed& parsed) { return find_token_source(parsed).has_value(); }

// The file may be a pipe.
base::Result<server::JoinToken> read_token(const Parsed& parsed) {
  const TokenSource source = *find_token_source(parsed);
  std::string text = source.value;
  if (source.is_file) {
    std::ifstream file(source.value);
    if (!file)
      return base::make_error(
          Code::kConfig,
          source.name + ": cannot read " + (server::parse_token(text) ? "that file; it looks like a token" : text));
    text.assign(kTokenFileMax, '\0');
    text.resize(static_cast<std::size_t>(file.read(text.data(), kTokenFileMax).gcount()));
    std::erase(text, '\0');  // PowerShell writes UTF-16
  }
  auto token = server::parse_token(text);
  if (!token) return base::make_error(Code::kConfig, source.name + ": " + token.error().message);
  return token;
}

base::Status check_token_text(const Parsed& parsed) {
  if (const auto source = find_token_source(parsed); source && !source->is_file) HQL_TRY(read_token(parsed));
  return {};
}

// A node whose files were quarantined has no cluster for a moment, but its saved secrets are good.
bool has_joined(const node::Config& config) {
  if (!config.is_saved("nodes")) return config.listens() && has_file(config, "id");
  const auto saved = server::read_saved_settings(config.data_dir);
  const bool is_joining = saved && (saved->contains(server::kSavedJoining) || !has_file(config, "id"));
  if (!is_joining || cluster_of(base::posix_env(), config.data_dir) != 0 || !server::is_vacant(config.data_dir))
    return true;
  const auto databases = node::own_files(base::posix_env(), config.data_dir, "db");
  return !databases || !databases->empty();
}

base::Status join_by_token(const Parsed& parsed, const node::Config& config, const std::vector<net::Address>& members) {
  HQL_ASSIGN(own, parsed.has("address") ? parse_own_address(parsed.get("address")) : net::Address());
  HQL_ASSIGN(token, read_token(parsed));
  HQL_TRY(check_is_new(config, find_token_source(parsed)->name));
  HQL_TRY(server::make_data_dir(config.data_dir));
  HQL_ASSIGN(before, server::read_saved_text(config.data_dir));
  const auto has_another_joined = [&] {
    const auto now = server::read_saved_text(config.data_dir);
    return !now || *now != before || !server::is_vacant(config.data_dir);
  };
  const auto turn = take_turn(config.data_dir, has_another_joined);
  if (!turn) return turn.error();
  return has_another_joined() ? base::ok() : Applicant(std::move(token), own, config).join(members);
}

}  // namespace cli
