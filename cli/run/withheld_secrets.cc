// See withheld_secrets.h.
#include "cli/run/withheld_secrets.h"

#include <cerrno>
#include <cstring>
#include <fstream>

#include "base/os/posix_env.h"
#include "cli/run/child.h"
#include "node/config/config_keys.h"
#include "server/join/token.h"
#include "server/start/launcher_variables.h"

namespace cli {
namespace {

std::string new_token() { return base::hex16(base::posix_env().random()) + base::hex16(base::posix_env().random()); }

std::string configuration_text(const Parsed& parsed, const node::Config& config) {
  std::string text = parsed.get("config");  // it is JSON text, unless there is a file
  if (std::ifstream file(config.source); file) std::getline(file, text, '\0');
  return text;
}

// The variables of AWS stay even if the configuration reads them: the program's own SDK looks for them.
std::set<std::string> secret_variables(const Parsed& parsed, const node::Config& config) {
  std::set<std::string> names = {"ENC_KEYS", "ENC_KEY_ACTIVE", "HQL_PASSWORD_DASHBOARD"};  // Hiqlite's
  names.insert(server::kTokenVariable);
  for (const node::ConfigKey& key : node::config_keys())
    if (key.holds_secret()) names.insert(node::variable_name(key.name));
  for (const node::ConfigEntry& entry : node::read_config_text_or_nothing(configuration_text(parsed, config)))
    if (const std::string name = node::variable_of(entry); name != "SECRETS" && !name.starts_with("AWS_"))
      names.insert(name);
  return names;
}

}  // namespace

WithheldSecrets::~WithheldSecrets() {
  if (lane_ == nullptr) return;
  stopping_ = true;
  ::shutdown(socket_.get(), SHUT_RD);  // wakes the thread
  lane_->stop();
}

base::Status WithheldSecrets::start(const Parsed& parsed, const node::Config& config) {
  const node::Variables own = server::own_variables();
  names_ = secret_variables(parsed, config);
  std::erase_if(names_, [&own](const std::string& name) { return !own.contains(name) || own.at(name).empty(); });
  for (const auto& [option, value] : parsed.every)
    if (option == "keep-env") names_.erase(value);
  if (names_.empty()) return {};
  for (const std::string& name : names_)
    if (!name.starts_with("HQL_") && config.log_level != "error")
      say(("the program does not get " + name)
              .append(", a secret of the node; if it needs that, add --keep-env ")
              .append(name));

  node::Variables all = own;
  HQL_TRY(server::add_withheld(all));  // by an outer launcher
  const std::string request_token = new_token();
  const std::string reply_token = new_token();
  std::string reply = reply_token + '\0';
  for (const auto& [name, value] : all)
    if (names_.contains(name) || !own.contains(name)) reply.append(name + '\0').append(value + '\0');
  if (reply.size() > server::kWithheldSizeMax)
    return base::make_error(base::Code::kConfig, "environment: the secrets have more than 128 KiB; use secrets_file");

  socket_name_ = "hiqlite-run-" + new_token();
  tokens_ = request_token + " " + reply_token;
  socket_ = Descriptor(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const sockaddr_un address = server::withheld_address(socket_name_);
  if (socket_.get() < 0 || ::bind(socket_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return base::make_error(base::Code::kIo, std::string("cannot open a Unix socket for the node's secrets: ") +
                                                 std::strerror(errno) + "; move them from variables to secrets_file");
  lane_ = base::ThreadLane::start("hql-secrets");
  lane_->post([this, request_token, reply] { answer(request_token, reply); });
  return {};
}

std::vector<std::string> WithheldSecrets::environment() const {
  std::vector<std::string> variables = own_environment();
  if (lane_ == nullptr) return variables;
  std::erase_if(variables, [this](const std::string& each) {
    const std::string name = each.substr(0, each.find('='));
    return names_.contains(name) || name == server::kWithheldVariable;
  });
  variables.push_back(std::string(server::kWithheldVariable) + "=" + socket_name_ + " " + tokens_);
  return variables;
}

void WithheldSecrets::answer(const std::string& request_token, const std::string& reply) const {
  while (!stopping_) {
    std::string request(request_token.size(), '\0');
    sockaddr_un sender{};
    auto* const address = reinterpret_cast<sockaddr*>(&sender);
    socklen_t size = sizeof sender;
    if (::recvfrom(socket_.get(), request.data(), request.size(), 0, address, &size) > 0 && request == request_token)
      ::sendto(socket_.get(), reply.data(), reply.size(), MSG_DONTWAIT | MSG_NOSIGNAL, address, size);
  }
}

}  // namespace cli
