#include "core/records/argument_rows.hpp"

#include <map>
#include <string_view>
#include <utility>

#include "base/file_tree.hpp"
#include "base/json_scanner.hpp"
#include "core/expr/json.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

/// Smaller values stay in the plan's row. That includes every secret's reference.
constexpr std::size_t large_argument_bytes_min = 1'024;

using argument_texts = std::map<std::string, std::string>;

/// The JSON of each member. Empty if `json` is not an object.
argument_texts split_arguments(std::string_view json) {
  argument_texts members;
  if (!check_json(json) || json[skip_json_space(json, 0)] != '{') return members;
  for (std::size_t at = skip_json_space(json, json.find('{') + 1); json[at] != '}';) {
    std::string name = json_string_value(*take_json(json, at));
    at = json.find(':', at) + 1;
    members[std::move(name)] = *take_json(json, at);
    at = skip_json_space(json, at);
    if (json[at] == ',') ++at;
  }
  return members;
}

std::string join_arguments(const argument_texts& members) {
  std::string json = "{";
  for (const auto& [name, value] : members) {
    if (json.size() > 1) json += ',';
    json.append(expr::write_json(name)).append(":").append(value);
  }
  return json += '}';
}

}  // namespace

void put_large_arguments(table_transaction& tables, std::uint64_t plan, v1::PlanSpec& spec) {
  argument_texts small;
  for (auto& [name, value] : split_arguments(spec.arguments())) {
    if (value.size() < large_argument_bytes_min) {
      small[name] = std::move(value);
      continue;
    }
    const key at = argument_key(plan, spec.large_arguments_size());
    v1::LargeArgument& listed = *spec.add_large_arguments();
    listed.set_name(name);
    listed.set_bytes(static_cast<std::uint32_t>(value.size()));
    listed.set_digest(sha256_hex(value));
    v1::PreparedPlan row;
    row.mutable_head()->set_arguments(std::move(value));
    tables.put(table::plan_document, at, row.SerializeAsString());
  }
  if (!spec.large_arguments().empty()) spec.set_arguments(join_arguments(small));
}

std::optional<std::string> read_large_argument(const table_reader& tables, std::uint64_t plan, int index) {
  auto row = views::read_record<v1::PreparedPlan>(tables, table::plan_document, argument_key(plan, index));
  if (!row) return std::nullopt;
  return std::move(*row->mutable_head()->mutable_arguments());
}

std::string whole_arguments(const table_reader& tables, std::uint64_t plan, const v1::PlanSpec& spec) {
  if (spec.large_arguments().empty()) return spec.arguments();
  argument_texts members = split_arguments(spec.arguments());
  for (int i = 0; i < spec.large_arguments_size(); ++i) {
    auto value = read_large_argument(tables, plan, i);
    if (!value) throw broken_invariant{"plan " + std::to_string(plan) + " has lost a large argument"};
    members[spec.large_arguments(i).name()] = *std::move(value);
  }
  return join_arguments(members);
}

void restore_large_arguments(const table_reader& tables, std::uint64_t plan, v1::PlanSpec& spec) {
  spec.set_arguments(whole_arguments(tables, plan, spec));
  spec.clear_large_arguments();
}

}  // namespace hive::core
