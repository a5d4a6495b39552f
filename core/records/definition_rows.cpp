#include "core/records/definition_rows.hpp"

#include <utility>

#include "core/records/record_reader.hpp"

namespace hive::core {

std::optional<v1::DefinitionHead> read_definition_head(const table_reader& tables, std::string_view name) {
  if (name.empty()) return std::nullopt;
  return views::read_record<v1::DefinitionHead>(tables, table::definition, key{}.bytes(name));
}

error no_such_definition(std::string_view name) {
  const bool is_too_long = name.size() > key::bytes_max;
  return {errc::not_found, "there is no definition " + (is_too_long ? "of this name" : "'" + std::string{name} + "'"),
          "name"};
}

result<v1::StoredDefinition> read_definition(const table_reader& tables, std::string_view name, std::uint32_t version) {
  const auto head = read_definition_head(tables, name);
  if (!head || head->versions().empty()) return no_such_definition(name);
  const std::uint32_t newest = head->newest().version();
  const std::uint32_t wanted = version == 0 ? newest : version;
  auto stored =
      views::read_record<v1::StoredDefinition>(tables, table::definition_version, definition_version_key(name, wanted));
  if (stored && wanted == newest) stored->mutable_definition()->set_apply_set(head->newest().apply_set());
  if (stored) return *std::move(stored);
  return error{errc::not_found,
               "the definition '" + std::string{name} + "' has no version " + std::to_string(wanted) +
                   (wanted < newest ? " any more" : "") + "; its newest is " + std::to_string(newest),
               "version"};
}

void scan_definition_schedules(const table_reader& tables, std::string_view name,
                               const std::function<bool(std::uint64_t schedule, std::uint32_t version)>& visit) {
  const key prefix = definition_prefix(name);
  tables.scan(table::definition_schedule, prefix, [&](std::string_view at, std::string_view value) {
    return at.starts_with(prefix.view()) && visit(read_u64(at, prefix.view().size()), read_u32(value, 0));
  });
}

v1::Schedule require_schedule(const table_reader& tables, std::uint64_t id) {
  auto schedule = views::read_record<v1::Schedule>(tables, table::schedule, key{}.u64(id));
  if (!schedule) throw broken_invariant{"a definition lists a schedule that does not exist"};
  return *std::move(schedule);
}

}  // namespace hive::core
