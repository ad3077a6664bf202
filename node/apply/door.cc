// See door.h.
#include "node/apply/door.h"

namespace node {

void Door::open() {
  closed_ = false;
  for (const auto& [deadline, done] : std::exchange(waiting_, {})) done(base::ok());
}

void Door::wait(base::Micros deadline, Done done) {
  if (!closed_) return done(base::ok());
  waiting_.emplace_back(deadline, std::move(done));
}

void Door::expire(base::Micros now) {
  std::vector<Done> late;
  std::erase_if(waiting_, [&](auto& each) {
    if (each.first > now) return false;
    late.push_back(std::move(each.second));
    return true;
  });
  for (const Done& done : late)
    done(base::make_error(base::Code::kBusy,
                          "the databases are being restored from a backup; nothing was done; try again in a "
                          "while, hql_status() shows in `backup` how far it is"));
}

}  // namespace node
