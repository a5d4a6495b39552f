#include "migration/stage.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace hive::migration {

std::uint64_t meta_number(const core::table_reader& tables, std::string_view name) {
  return core::read_u64(tables.get(core::table::meta, name).value_or(""), 0);
}

workspace::workspace(core::table_transaction& tables, const options& settings, std::uint32_t old_level,
                     std::string from)
    : tables_(tables),
      settings_(settings),
      old_level_(old_level),
      from_(std::move(from)),
      now_unix_ms_(static_cast<std::int64_t>(meta_number(tables, "applied_time"))),
      holding_({state_, tables, unused_, now_unix_ms_, {}}),
      on_{state_, holding_, unused_, now_unix_ms_, {}} {}

position workspace::walk(core::table where, const row_visitor& visit, std::size_t prefix_bytes) {
  std::vector<std::pair<std::string, std::string>> rows;
  std::uint64_t bytes = 0;
  position next;
  tables_.scan(where, from_.substr(std::min(prefix_bytes, from_.size())),
               [&](std::string_view at, std::string_view value) {
                 if (bytes >= settings_.transaction_bytes) {
                   next = at;
                   return false;
                 }
                 rows.emplace_back(at, value);
                 bytes += at.size() + value.size();
                 return true;
               });
  for (const auto& [at, value] : rows) visit(at, value);
  return next;
}

core::machine& workspace::rules() {
  if (rules_) return *rules_;
  core::machine& rules = rules_.emplace(settings_.limits);
  if (const auto loaded = rules.load(tables_); !loaded)
    throw core::table_error{loaded.failure().code, loaded.failure().message};
  return rules;
}

v1::Outcome workspace::apply(v1::Command command) {
  command.set_time_unix_ms(now_unix_ms_);
  return rules().apply(command, tables_, unused_);
}

void workspace::flush() {
  if (rules_) rules_->flush(tables_);
}

}  // namespace hive::migration
