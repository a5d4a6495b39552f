#include "core/scope/parsed_arguments.hpp"

#include <algorithm>
#include <list>
#include <string>
#include <utility>

#include "core/expr/json.hpp"
#include "core/expr/key_order.hpp"
#include "core/expr/spelling.hpp"
#include "core/records/argument_rows.hpp"

namespace hive::core {
namespace {

/// Parsed values by their content, the most recently used first.
class argument_memo {
 public:
  const expr::value* find(const std::string& content) {
    const auto found = std::ranges::find(entries_, content, &entry::first);
    if (found == entries_.end()) return nullptr;
    entries_.splice(entries_.begin(), entries_, found);
    return &found->second;
  }

  const expr::value& add(std::string content, expr::value parsed) {
    bytes_ += parsed.bytes();
    for (; !entries_.empty() && (bytes_ > bytes_max || entries_.size() == entries_max); entries_.pop_back())
      bytes_ -= entries_.back().second.bytes();
    return entries_.emplace_front(std::move(content), std::move(parsed)).second;
  }

 private:
  using entry = std::pair<std::string, expr::value>;
  static constexpr std::uint64_t bytes_max = 16U << 20U;  // as value::bytes() counts; the newest value always stays
  static constexpr std::size_t entries_max = 1'000;

  std::list<entry> entries_;
  std::uint64_t bytes_ = 0;
};

}  // namespace

result<expr::value> parse_large_argument(const table_reader& tables, std::uint64_t plan, const v1::PlanSpec& spec,
                                         int index) {
  thread_local argument_memo memo;
  const v1::LargeArgument& argument = spec.large_arguments(index);
  std::string content = argument.digest();
  expr::spellings spellings;
  for (const v1::Label& spelling : spec.number_spellings()) {
    if (spelling.key() == argument.name() && spellings.add(spelling.value())) content += " " + spelling.value();
  }
  if (const expr::value* const known = memo.find(content)) return *known;
  const auto json = read_large_argument(tables, plan, index);
  if (!json) throw broken_invariant{"plan " + std::to_string(plan) + " has lost a large argument"};
  expr::budget cost;
  cost.widen();
  const expr::key_order_scope key_order;
  const auto parsed = expr::read_json(*json, cost);
  if (!parsed) return parsed.failure();
  return memo.add(std::move(content), spellings.applied_to(*parsed));
}

}  // namespace hive::core
