#include "apps/hivectl/parameters/column_names.hpp"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "base/text.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::hivectl {
namespace {

/// An undeclared field may be a misspelling of an optional column if no record has both.
std::string misspelling_warning(const v1::PlanParameter& parameter, const std::string& column,
                                const plan_files::json& records, std::set<std::string> suspects) {
  for (const plan_files::json& record : records) {
    if (suspects.empty()) break;
    if (!record.contains(column)) continue;
    for (const auto& field : record.items()) suspects.erase(field.key());
  }
  if (suspects.empty()) return {};
  return parameter.name() + ": the records with " +
         core::in_quotes(join(std::vector<std::string>(suspects.begin(), suspects.end()))) + " have no column " +
         core::in_quotes(column) + ", so it is null there";
}

}  // namespace

std::string loose_column_name(std::string_view name) {
  std::string loose = to_lower(trim(name, " \t#"));
  std::ranges::replace_if(
      loose, [](char one) { return one == ' ' || one == '-' || one == '\n'; }, '_');
  return loose;
}

column_finder::column_finder(const v1::PlanParameter& parameter) {
  for (const v1::ParameterColumn& column : parameter.columns()) {
    by_name_.emplace(loose_column_name(column.name()), &column);
    by_name_[column.name()] = &column;
  }
}

const v1::ParameterColumn* column_finder::find(const std::string& name) const {
  const auto found = by_name_.find(by_name_.contains(name) ? name : loose_column_name(name));
  return found == by_name_.end() ? nullptr : found->second;
}

result<std::vector<std::string>> match_record_columns(const v1::PlanParameter& parameter, plan_files::json& records) {
  std::vector<std::string> warnings;
  if (parameter.columns().empty()) return warnings;
  const column_finder columns{parameter};
  std::set<std::string> others;
  for (std::size_t i = 0; i < records.size(); ++i) {
    if (!records[i].is_object()) continue;
    plan_files::json::object_t renamed;
    std::set<const v1::ParameterColumn*> seen;
    for (auto& [name, value] : records[i].get_ref<plan_files::json::object_t&>()) {
      const v1::ParameterColumn* const column = columns.find(name);
      if (column == nullptr) {
        others.insert(name);
      } else if (!seen.insert(column).second) {
        return error{errc::invalid_argument,
                     parameter.name() + "[" + std::to_string(i) + "]: two columns are named " +
                         core::in_quotes(column->name()) + "; rename one",
                     {}};
      }
      renamed.emplace_back(column == nullptr ? name : column->name(), std::move(value));
    }
    records[i] = std::move(renamed);
  }
  for (const v1::ParameterColumn& column : parameter.columns()) {
    if (!column.is_optional() || parameter.is_secret()) continue;
    if (auto line = misspelling_warning(parameter, column.name(), records, others); !line.empty())
      warnings.push_back(std::move(line));
  }
  return warnings;
}

}  // namespace hive::hivectl
