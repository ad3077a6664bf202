// See requests.h.
#include "server/audit/requests.h"

#include <array>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/ascii.h"
#include "base/text/json.h"
#include "base/text/sql_token.h"
#include "exec/transfer/options.h"
#include "server/http/auth/caller.h"
#include "server/http/routes.h"

namespace audit {
namespace {

// Clients send their password with every request, and many open a connection for each.
constexpr base::Micros kLoginPeriod = 600 * base::kSecond;
constexpr std::size_t kLoginsMax = 10'000;  // that are remembered

// exec/sandbox/confine.cc refuses these functions in all SQL that comes over HTTP.
constexpr std::array<std::pair<std::string_view, const char*>, 12> kAuditedFunctions = {{
    {"hql_drop_database", "drop"},
    {"hql_restore", "restore"},
    {"hql_export", kExport},
    {"hql_import", kImport},
    {"hql_cancel", kCancel},
    {"hql_backup_delete", "backup_delete"},
    {"hql_config_set", "config_set"},
    {"hql_config_unset", "config_set"},
    {"hql_member_add", "member_add"},
    {"hql_member_remove", kRemove},
    {"hql_member_promote", "member_promote"},
    {"hql_member_demote", "member_demote"},
}};

// Spares most statements the tokenizer.
bool mentions_function(std::string_view sql) {
  for (std::size_t at = sql.find('_', 3); at != std::string_view::npos; at = sql.find('_', at + 1))
    if (base::equals_ignoring_case(sql.substr(at - 3, 3), "hql")) return true;
  return false;
}

std::string_view without_quotes(std::string_view name) {
  return name.size() > 2 && !base::is_of_word(name.front()) ? name.substr(1, name.size() - 2) : name;
}

Entry entry_of_request(const char* action, const http::Request& request, const std::string& user) {
  return Entry{action, {user, request.address}}.with("forwarded_for", request.header("x-forwarded-for"));
}

// A preview, and the list of a file's tables, change nothing.
bool only_looks(const http::Route& route, const http::Request& request) {
  const bool loads = route.access.permission == base::Permission::kLoad;
  if (loads && request.has("tables") && request.parameter("tables").empty()) return true;
  const auto options = exec::transfer::import_options(request.query);
  return options && options->preview != exec::transfer::Preview::kNo;
}

std::string member_in(const std::string& body) {
  const base::Json json = base::read_json_or_discard(body);
  if (!json.is_object() || !json.contains("id")) return "";
  const base::Json& id = json["id"];
  return id.is_string() ? id.get<std::string>() : id.is_number() ? base::dump_json(id) : "";
}

class RequestWatch final : public http::AnswerWatch {
 public:
  RequestWatch(const SharedLog& log, Entry entry) : operation_(sink_of(log), std::move(entry)) {}
  void admitted() override { operation_.start(); }
  void failed(base::Code code) override { error_ = code; }
  void ended(int status) override {
    operation_.entry().with("status", std::to_string(status));
    if (error_) return operation_.fail(*error_);
    const bool is_refusal = status == 401 || status == 403 || status == 421 || status == 429;
    operation_.end(status < 300 ? Outcome::kOk : is_refusal ? Outcome::kRefused : Outcome::kFailed);
  }

 private:
  Operation operation_;
  std::optional<base::Code> error_;
};

class RequestAuditor final : public http::Auditor {
 public:
  RequestAuditor(SharedLog log, const node::Config& config) : log_(std::move(log)), config_(config) {}

  void login(const http::Request& request, const std::string& user, int status) override {
    const std::string_view given = request.header("authorization");
    const std::string scheme = base::lower_case(std::string(given.substr(0, given.find(' ')).substr(0, 8)));
    // Any other first word may be a password.
    const std::string method = given.empty() ? "session" : scheme == "basic" || scheme == "bearer" ? scheme : "other";
    if (status == 0 && !is_news(method + " " + host_of(request.address) + " " + user)) return;
    Entry entry = entry_of_request("login", request, user).with("method", method);
    if (status != 0) {
      entry.outcome = status == 401 ? Outcome::kFailed : Outcome::kRefused;
      entry.with("status", std::to_string(status));
    }
    log_->record(std::move(entry));
  }

  std::unique_ptr<http::AnswerWatch> watch(const http::Route& route, const http::Request& request,
                                           const std::string& user) override {
    const std::string_view action = route.audit;
    if (action == kImport && only_looks(route, request)) return nullptr;
    Entry entry = entry_of_request(route.audit, request, user);
    if (action == kCancel)
      entry.with("id", request.path_part);
    else if (action == kRemove)
      entry.with("member", member_in(request.body));
    else
      describe_file(entry, route, request);
    return std::make_unique<RequestWatch>(log_, std::move(entry));
  }

  void look_at_sql(const http::Request& request, std::string_view sql) override {
    if (!mentions_function(sql)) return;
    for (sql = base::without_leading_space(sql); !sql.empty();) {
      const base::Token token = base::first_token(sql);
      sql = base::without_leading_space(sql.substr(token.text.size()));
      if (token.kind != base::Token::Kind::kOther || !sql.starts_with('(')) continue;
      for (const auto& [function, action] : kAuditedFunctions)
        if (base::equals_ignoring_case(without_quotes(token.text), function))
          log_->record(entry_of_request(action, request, request.caller->user().name)
                           .with("function", function)
                           .failed(base::Code::kRefused));
    }
  }

 private:
  bool is_news(const std::string& login) {
    const base::Micros now = base::now();
    if (logins_.size() >= kLoginsMax) logins_.clear();
    base::Micros& due = logins_[login];
    if (now < due) return false;
    due = now + kLoginPeriod;
    return true;
  }

  // A query may hold data, so the entry says only that there was one.
  void describe_file(Entry& entry, const http::Route& route, const http::Request& request) const {
    const std::string database = request.has("db") ? request.parameter("db") : request.path_part;
    entry.with("database", database.empty() ? config_.filename_db : database).with("route", route.path);
    entry.with("table", request.parameter("table")).with("tables", request.parameter("tables"));
    entry.with("format", request.parameter(request.has("fmt") ? "fmt" : "format"));
    if (entry.action == kExport) {
      entry.with("query", request.has("q") || !request.body.empty() ? "true" : "");
    } else if (const auto options = exec::transfer::import_options(request.query); options && options->replace) {
      entry.with("replace", "true");
    } else if (route.access.permission == base::Permission::kLoad && !request.has("replace")) {
      entry.with("replace", config_.api_load_replaces ? "if SQLite file" : "");
    }
  }

  const SharedLog log_;
  const node::Config& config_;
  std::map<std::string, base::Micros> logins_;  // when each gets its next line; on the loop of the server
};

}  // namespace

std::shared_ptr<http::Auditor> make_auditor(const SharedLog& log, const node::Config& config) {
  return log->is_on() ? std::make_shared<RequestAuditor>(log, config) : nullptr;
}

}  // namespace audit
