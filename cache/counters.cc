// Counters as entries of the table (cache/counters.h).
#include "cache/counters.h"

namespace cache {

std::optional<std::int64_t> Counters::get(const std::string& name) const {
  const SharedEntry entry = table_.find({"", name});
  if (!entry) return std::nullopt;
  return std::get<std::int64_t>(entry->value);
}

base::Result<Value> Counters::apply(const Position& at, const CounterAdd& add) {
  std::int64_t sum = 0;
  if (__builtin_add_overflow(get(add.name).value_or(0), add.amount, &sum))
    return base::make_error(base::Code::kArgument, "counter " + add.name + " is " +
                                                       std::to_string(get(add.name).value_or(0)) + "; adding " +
                                                       std::to_string(add.amount) + " leaves 64 bits; it is as it was");
  return store(at, add.name, sum);
}

base::Result<Value> Counters::apply(const Position& at, const CounterSet& set) {
  return store(at, set.name, set.value);
}

base::Result<Value> Counters::apply(const Position&, const CounterRemove& remove) {
  if (!get(remove.name)) return Value{std::int64_t{0}};
  table_.erase({"", remove.name});
  --count_;
  return Value{std::int64_t{1}};
}

base::Result<Value> Counters::store(const Position& at, const std::string& name, std::int64_t value) {
  if (!get(name)) {
    if (count_ >= kCountMax)
      return base::make_error(base::Code::kFull, "there are " + std::to_string(kCountMax) +
                                                     " counters, which is the limit; hql_counter_del() removes one");
    ++count_;
  }
  table_.put(std::make_shared<const Entry>(Entry{"", name, value, 0, at.number, at.index}));
  return Value{value};
}

void Counters::load_entry(SharedEntry entry) {
  ++count_;
  table_.put(std::move(entry));
}

}  // namespace cache
